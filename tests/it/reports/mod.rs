//! Reports about on-call load and about the delivery SLO.

mod slo;
mod workload;
