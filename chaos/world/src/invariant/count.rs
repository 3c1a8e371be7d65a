//! A counter is never stale, never decreases, and is never too high.
//!
//! Why it must hold: a read R on any node has two bounds. R must include every increment that was
//! acknowledged, or seen by a completed read, before R began. R must not include an increment that began
//! after R ended, or that was refused before R ended.

#[derive(Debug, Default, Clone)]
pub struct Count {
    acknowledged: i64,
    refused: i64,
    begun: i64,
    seen_max: i64,
}

impl Count {
    /// Notes that an increment was sent.
    pub fn begin(&mut self) {
        self.begun += 1;
    }

    pub fn acknowledged(&mut self) {
        self.acknowledged += 1;
    }

    pub fn refused(&mut self) {
        self.refused += 1;
    }

    /// Lowest value that a read may return if it begins now.
    pub fn floor(&self) -> i64 {
        self.acknowledged.max(self.seen_max)
    }

    /// Checks a read that returned `value`. `floor` was the lowest allowed value when the read began.
    pub fn read(&mut self, floor: i64, value: i64) -> Result<(), String> {
        let most = self.begun - self.refused;
        if value < floor {
            return Err(format!(
                "a read finds the counter at {value}, although it had reached {floor} before the read began"
            ));
        }
        if value > most {
            return Err(format!("a read finds the counter at {value}, although it can be at most {most}"));
        }
        self.seen_max = self.seen_max.max(value);
        Ok(())
    }
}
