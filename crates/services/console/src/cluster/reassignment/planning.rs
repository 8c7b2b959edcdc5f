//! Runs the planner on a thread of its own. The time of a plan depends on the number of partitions, so few run at once.

use gateway::{Access, ApiError, Seat};

const PLANS_MAX: usize = 8;

struct Planning;

pub fn seat(access: &Access) -> Result<Seat, ApiError> {
    let busy = || ApiError::new(429, "Too many plans are being made. Try again in a moment.");
    access.seat::<Planning>(PLANS_MAX).ok_or_else(busy)
}

pub async fn run<T: Send + 'static>(
    seat: Seat,
    plan: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let planning = tokio::task::spawn_blocking(move || {
        // The plan is finished also if its caller has gone.
        let _seat = seat;
        plan()
    });
    Ok(planning.await.map_err(|error| client::Error::Disconnected(error.to_string().into()))?)
}
