//! The setting `advertise_ports`, which is written like the `ports` of a Compose file.

use super::Setting;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// A cluster has a block of so many ports.
const RANGE_PORTS_MAX: usize = 100;

/// For ports of this host, the numbers by which other hosts reach them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PortMap(BTreeMap<u16, u16>);

impl PortMap {
    pub fn outer(&self, inner: u16) -> u16 {
        self.0.get(&inner).copied().unwrap_or(inner)
    }
}

/// Reads `13321` or `13321-13323`.
fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
    (!range.contains(&0) && (1..=RANGE_PORTS_MAX).contains(&range.len())).then_some(range)
}

impl Setting for PortMap {
    const KIND: &'static str =
        "OUTER:INNER for a port or a range, with commas between them, like 26421-26423:13321-13323";

    fn show(&self) -> String {
        self.0.iter().map(|(inner, outer)| format!("{outer}:{inner}")).collect::<Vec<_>>().join(",")
    }

    fn read(text: &str) -> Option<PortMap> {
        let mut map = BTreeMap::new();
        for pair in text.split(',').map(|pair| pair.trim_matches([' ', '"'])).filter(|pair| !pair.is_empty())
        {
            let (outer, inner) = pair.split_once(':')?;
            let (outer, inner) = (range(outer)?, range(inner)?);
            if outer.len() != inner.len() {
                return None;
            }
            map.extend(inner.zip(outer));
        }
        Some(PortMap(map))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_and_ranges_are_read_as_compose_writes_them() {
        let map = PortMap::read("26421-26423:13321-13323, 7:13307,").unwrap();
        assert_eq!([13321, 13323, 13307, 13371].map(|port| map.outer(port)), [26421, 26423, 7, 13371]);
        assert_eq!(PortMap::read(&map.show()), Some(map));

        for wrong in ["13321", "1-2:3", "2-1:2-1", "0:1", "1:65536", "1-999:1-999", "a:b"] {
            assert_eq!(PortMap::read(wrong), None, "{wrong}");
        }
    }
}
