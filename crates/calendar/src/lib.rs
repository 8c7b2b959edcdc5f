//! The proleptic Gregorian calendar, for years that jiff does not have.
