//! Tests the on-call workload reports and the delivery SLO report.

mod slo;
mod workload;
