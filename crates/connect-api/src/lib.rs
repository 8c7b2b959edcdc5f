//! What a connector, a converter and a transform are written against.
