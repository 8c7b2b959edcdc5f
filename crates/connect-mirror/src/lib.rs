//! MirrorMaker 2's connectors.
