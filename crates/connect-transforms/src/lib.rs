//! Connect's single message transforms and predicates.
