//! Scheduled jobs: what they delete, what they preserve when interrupted at any point, and how they are paced.

mod pace;
mod retention;
mod truncate;
