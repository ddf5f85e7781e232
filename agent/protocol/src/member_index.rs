//! The members of an order by number, and sets of them. Pure.

use std::fmt;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{MemberIndex as Seat, MemberSet as Seats};

/// Position of a member in the order's list of members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberIndex(pub u8);

impl fmt::Display for MemberIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// Most members an order may have; `OrderTerms::of` refuses more.
pub const MOST_MEMBERS: usize = 9;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MemberSet(u16);

impl MemberSet {
    pub const fn contains(self, seat: MemberIndex) -> bool {
        match 1_u16.checked_shl(seat.0 as u32) {
            Some(bit) => self.0 & bit != 0,
            None => false,
        }
    }

    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn iter(self) -> impl Iterator<Item = MemberIndex> {
        (0..u16::BITS as u8).map(MemberIndex).filter(move |seat| self.contains(*seat))
    }
}

impl FromIterator<MemberIndex> for MemberSet {
    fn from_iter<I: IntoIterator<Item = MemberIndex>>(seats: I) -> Self {
        Self(seats.into_iter().fold(0, |set, seat| set | 1_u16.checked_shl(u32::from(seat.0)).unwrap_or(0)))
    }
}

impl fmt::Display for MemberSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut between = "";
        for seat in self.iter() {
            write!(f, "{between}{seat}")?;
            between = ", ";
        }
        Ok(())
    }
}
