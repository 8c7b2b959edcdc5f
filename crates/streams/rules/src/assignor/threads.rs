//! Spreads the tasks of one instance over its threads.

use crate::TaskId;

/// Gives each task a thread, so that `loads`, the numbers of tasks of the threads, stay even. A task stays with its
/// `previous` thread where that allows it.
pub fn spread(
    tasks: &[TaskId],
    loads: &mut [usize],
    previous: impl Fn(&TaskId) -> Option<usize>,
) -> Vec<(TaskId, usize)> {
    let total = loads.iter().sum::<usize>() + tasks.len();
    let (share, larger_shares) = (total / loads.len(), total % loads.len());
    let (mut placed, mut rest) = (Vec::new(), Vec::new());
    for task in tasks {
        let may_grow = loads.iter().filter(|load| **load > share).count() < larger_shares;
        match previous(task).filter(|thread| loads[*thread] < share + usize::from(may_grow)) {
            Some(thread) => {
                loads[thread] += 1;
                placed.push((*task, thread));
            }
            None => rest.push(*task),
        }
    }
    for task in rest {
        let thread = (0..loads.len()).min_by_key(|thread| loads[*thread]).unwrap_or(0);
        loads[thread] += 1;
        placed.push((task, thread));
    }
    placed
}
