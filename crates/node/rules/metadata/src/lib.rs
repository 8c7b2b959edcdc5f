//! The metadata of a cluster: the state that all nodes share (`image`), the decisions of the active controller
//! (`controller`), and the definitions of all configs (`configs`). This crate uses no clock, files or threads.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod acl;
pub mod configs;
pub mod controller;
pub mod features;
pub mod image;
