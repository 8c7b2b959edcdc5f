//! Tests of the controller's actor with logins and damaged input.

mod fuzz;
mod logins;
mod secured;
