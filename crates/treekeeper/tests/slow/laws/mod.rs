//! Properties that are checked on many generated or tabulated cases. They need only Rust and git.

mod backup_laws;
mod bad_input;
mod daemon_steps;
mod first_steps;
mod form_laws;
mod host_steps;
mod one_answer;
mod plan_laws;
mod remembering;
mod review_laws;
mod revising;
mod rollback_laws;
