//! Scheduled jobs: what they delete, what they keep when interrupted at any point, and their pace.

mod pace;
mod retention;
mod truncate;
