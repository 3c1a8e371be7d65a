//! The graph of dependencies between transactions, and its strongly connected components.

/// Bit set of the reasons why one transaction comes before another. A pair may have several reasons.
pub type Kinds = u8;

/// The second transaction overwrote a write of the first.
pub const WW: Kinds = 1;
/// The second transaction read a write of the first.
pub const WR: Kinds = 2;
/// Anti-dependency: the second transaction overwrote a version that the first had read.
pub const RW: Kinds = 4;
/// Both transactions belong to the same process, and the first ended before the second began.
pub const PROCESS: Kinds = 8;
/// The first transaction ended before the second began.
pub const REALTIME: Kinds = 16;
/// Predicate anti-dependency: the second transaction overwrote a version that the first saw in a predicate
/// read.
pub const PRW: Kinds = 32;

/// Any anti-dependency.
pub const ANTI: Kinds = RW | PRW;

pub type Node = u32;

/// A directed graph, stored as edges sorted by source node.
#[derive(Debug, Clone)]
pub struct Graph {
    begin: Vec<u32>,
    edges: Vec<(Node, Kinds)>,
}

impl Graph {
    /// Makes a graph. Edges from a node to itself are dropped.
    pub fn new(nodes: usize, mut edges: Vec<(Node, Node, Kinds)>) -> Graph {
        edges.retain(|(a, b, _)| a != b);
        edges.sort_unstable();
        edges.dedup_by(|next, kept| {
            let same = (next.0, next.1) == (kept.0, kept.1);
            if same {
                kept.2 |= next.2;
            }
            same
        });
        let mut begin = vec![0; nodes + 1];
        for (a, ..) in &edges {
            begin[*a as usize + 1] += 1;
        }
        for i in 0..nodes {
            begin[i + 1] += begin[i];
        }
        Graph { begin, edges: edges.into_iter().map(|(_, b, kinds)| (b, kinds)).collect() }
    }

    pub fn len(&self) -> usize {
        self.begin.len() - 1
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn out(&self, node: Node) -> &[(Node, Kinds)] {
        &self.edges[self.begin[node as usize] as usize..self.begin[node as usize + 1] as usize]
    }

    pub fn edges(&self) -> impl Iterator<Item = (Node, Node, Kinds)> + '_ {
        (0..self.len() as Node).flat_map(|a| self.out(a).iter().map(move |(b, kinds)| (a, *b, *kinds)))
    }

    /// Returns the subgraph of these nodes. Each node is renumbered to its index in `nodes`.
    pub fn among(&self, nodes: &[Node], place: &mut [u32]) -> Graph {
        for (at, node) in nodes.iter().enumerate() {
            place[*node as usize] = at as u32;
        }
        let mut edges = Vec::new();
        for (at, node) in nodes.iter().enumerate() {
            for (to, kinds) in self.out(*node) {
                let to = place[*to as usize];
                if to != OUTSIDE {
                    edges.push((at as Node, to, *kinds));
                }
            }
        }
        for node in nodes {
            place[*node as usize] = OUTSIDE;
        }
        Graph::new(nodes.len(), edges)
    }

    /// Finds the strongly connected components with two nodes or more, using edges of these kinds (Tarjan, "Depth-first
    /// search and linear graph algorithms", 1972; without recursion).
    pub fn components(&self, kinds: Kinds) -> Vec<Vec<Node>> {
        const UNSEEN: u32 = u32::MAX;
        let n = self.len();
        let (mut order, mut low) = (vec![UNSEEN; n], vec![0_u32; n]);
        let mut on_stack = vec![false; n];
        let (mut stack, mut path): (Vec<Node>, Vec<(Node, usize)>) = (Vec::new(), Vec::new());
        let (mut next, mut found) = (0, Vec::new());
        for root in 0..n as Node {
            if order[root as usize] != UNSEEN {
                continue;
            }
            path.push((root, 0));
            while let Some((node, at)) = path.pop() {
                let here = node as usize;
                if at == 0 {
                    order[here] = next;
                    low[here] = next;
                    next += 1;
                    stack.push(node);
                    on_stack[here] = true;
                }
                let mut deeper = None;
                for (i, (to, has)) in self.out(node).iter().enumerate().skip(at) {
                    if has & kinds == 0 {
                        continue;
                    }
                    let there = *to as usize;
                    if order[there] == UNSEEN {
                        deeper = Some((i, *to));
                        break;
                    }
                    if on_stack[there] {
                        low[here] = low[here].min(order[there]);
                    }
                }
                if let Some((i, to)) = deeper {
                    // Explore the edge's target first, then resume this node at its next edge.
                    path.push((node, i + 1));
                    path.push((to, 0));
                    continue;
                }
                if low[here] == order[here] {
                    let from = stack.iter().rposition(|n| *n == node).expect("a root is on the stack");
                    let component: Vec<Node> = stack.drain(from..).collect();
                    component.iter().for_each(|n| on_stack[*n as usize] = false);
                    if component.len() > 1 {
                        found.push(component);
                    }
                }
                if let Some((parent, _)) = path.last() {
                    low[*parent as usize] = low[*parent as usize].min(low[here]);
                }
            }
        }
        found.iter_mut().for_each(|c| c.sort_unstable());
        found.sort_unstable();
        found
    }

    /// Builds the product graph. Its cycles correspond to the closed walks in `self` that have no two
    /// anti-dependencies in a row. Snapshot isolation forbids such walks (Cerone, Gotsman 2016). Node `2 n + 1`
    /// stands for `n` reached by an anti-dependency, and node `2 n` for `n` reached by any other edge.
    pub fn without_adjacent(&self, plain: Kinds, anti: Kinds) -> Graph {
        let mut edges = Vec::new();
        for (a, b, kinds) in self.edges() {
            if kinds & plain != 0 {
                edges.push((2 * a, 2 * b, WW));
                edges.push((2 * a + 1, 2 * b, WW));
            }
            if kinds & anti != 0 {
                edges.push((2 * a, 2 * b + 1, RW));
            }
        }
        Graph::new(2 * self.len(), edges)
    }
}

/// Empty entry in the scratch space of [`Graph::among`].
pub const OUTSIDE: u32 = u32::MAX;
