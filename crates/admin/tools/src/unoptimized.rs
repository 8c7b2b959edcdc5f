//! Keeps the figures of a plain `cargo run` from being taken for those of the product.

/// Each load tool calls this once its arguments are valid.
pub fn warn() {
    if cfg!(debug_assertions) {
        eprintln!(
            "WARN This build is unoptimized, for trying. Measure with the fast one: cargo install --locked --path crates/barnabas"
        );
    }
}
