//! Decides which worker runs which connector, and keeps their configs and states.
