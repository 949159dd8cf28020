//! Tests overload protection and resource limits.

mod idle;
mod idle_clients;
mod load;
mod load_shedding;
mod memory_limits;
mod oversized_requests;
