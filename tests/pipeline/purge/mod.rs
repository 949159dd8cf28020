//! Scheduled jobs: what they delete, what they keep when interrupted at any point, and their pace.

mod keep;
mod pace;
mod truncate;
