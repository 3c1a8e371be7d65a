//! The processors of a node (`host.cores`). The node and the supervisor must choose the same ones.

use plait_system::machine;
use std::io;

/// The processors that a thread had before [`keep_to`].
pub struct Before(Option<Vec<usize>>);

impl Before {
    pub fn restore(self) -> io::Result<()> {
        self.0.map_or(Ok(()), |all| machine::keep_to(&all))
    }
}

/// The nodes share processors only if there are too few.
fn choose(all: &[usize], node: usize, cores: usize) -> impl Iterator<Item = usize> {
    all.iter().copied().cycle().skip(node * cores).take(cores)
}

/// Keeps the calling thread, and all that it starts, to the processors of the node with the position `node`, from 0.
pub fn keep_to(node: usize, cores: usize) -> io::Result<Before> {
    if cores == 0 {
        return Ok(Before(None));
    }
    let all = machine::processors()?;
    machine::keep_to(&Vec::from_iter(choose(&all, node, cores.min(all.len()))))?;
    Ok(Before(Some(all)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn nodes_share_processors_only_if_there_are_too_few() {
        let of = |all: &[usize]| [0, 1, 2].map(|node| super::choose(all, node, 2).collect::<Vec<_>>());
        assert_eq!(of(&[0, 1, 2, 3, 4, 5, 6]), [[0, 1], [2, 3], [4, 5]]);
        assert_eq!(of(&[2, 3, 8]), [[2, 3], [8, 2], [3, 8]]);
    }
}
