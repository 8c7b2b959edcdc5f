//! Lists of resources. Their items are made while the response is sent, so a long list is never in memory as a whole.

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt, stream};
use gateway::ApiError;
use serde::Serialize;
use utoipa::ToSchema;

use crate::formats::write_json;

const PIECE_BYTES: usize = 128 << 10;

/// The form of a list.
#[derive(Serialize, ToSchema)]
#[schema(as = ResourceList)]
pub struct List<T> {
    kind: &'static str,
    metadata: Metadata,
    data: Vec<T>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = ResourceListMetadata)]
struct Metadata {
    #[serde(rename = "self")]
    url: String,
    /// Always null: a list has one page.
    next: Option<String>,
}

pub async fn list<T: Serialize + Send + 'static>(
    kind: &'static str,
    url: String,
    items: impl IntoIterator<Item = T, IntoIter: Send + 'static>,
) -> Result<Response, ApiError> {
    list_of_stream(kind, url, stream::iter(items.into_iter().map(Ok))).await
}

/// An error in the first piece becomes the response. A later one aborts the connection, so that the caller does not take
/// a part for the whole.
pub async fn list_of_stream<T: Serialize + Send>(
    kind: &'static str,
    url: String,
    items: impl Stream<Item = Result<T, ApiError>> + Send + 'static,
) -> Result<Response, ApiError> {
    let mut start = Vec::new();
    write_json(&List::<()> { kind, metadata: Metadata { url, next: None }, data: Vec::new() }, &mut start);
    start.truncate(start.len() - END.len());
    let mut pieces = Pieces { items: Box::pin(items), has_items: false, has_ended: false };
    let first = pieces.fill(start).await?;
    let body = if pieces.has_ended {
        Body::from(first)
    } else {
        let rest = stream::try_unfold(pieces, |mut pieces| async move {
            if pieces.has_ended {
                return Ok::<_, String>(None);
            }
            tokio::task::yield_now().await;
            let piece = pieces.fill(Vec::new()).await.map_err(|error| error.message)?;
            Ok(Some((piece, pieces)))
        });
        Body::from_stream(stream::iter([Ok(first)]).chain(rest))
    };
    Ok(([(CONTENT_TYPE, "application/json")], body).into_response())
}

const END: &[u8] = b"]}";

struct Pieces<S> {
    items: S,
    has_items: bool,
    has_ended: bool,
}

impl<T: Serialize, S: Stream<Item = Result<T, ApiError>> + Unpin> Pieces<S> {
    async fn fill(&mut self, mut piece: Vec<u8>) -> Result<Vec<u8>, ApiError> {
        while piece.len() < PIECE_BYTES {
            let Some(item) = self.items.next().await else {
                self.has_ended = true;
                piece.extend_from_slice(END);
                break;
            };
            if std::mem::replace(&mut self.has_items, true) {
                piece.push(b',');
            }
            write_json(&item?, &mut piece);
        }
        Ok(piece)
    }
}
