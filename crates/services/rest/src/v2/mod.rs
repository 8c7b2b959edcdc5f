//! Version 2: producing, metadata, and consumer instances. It also takes the media types of version 1, whose paths for
//! producing and metadata are the same.

mod consumers;
mod media;
mod metadata;
mod positions;
mod produce;
mod reader;

use gateway::Routes;

pub use reader::Reader;

pub fn routes() -> Routes {
    let routes =
        metadata::routes().merge(produce::routes()).merge(consumers::routes()).merge(positions::routes());
    routes.layer(axum::middleware::from_fn(media::negotiate))
}
