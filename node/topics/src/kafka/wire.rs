//! The protocol's types. Nothing is allocated by a length that a client claims.

use bytes::{Buf, BufMut, Bytes};

/// The most entries in the arrays of one request.
const ENTRIES_MAX: usize = 4_096;

/// Reads a message of a version; `None` means that it is malformed.
pub struct Reader {
    pub rest: Bytes,
    pub version: i16,
    entries: usize,
}

impl Reader {
    pub fn new(rest: Bytes, version: i16) -> Reader {
        Reader {
            rest,
            version,
            entries: 0,
        }
    }

    pub fn read<T: Field>(&mut self) -> Option<T> {
        T::read(self)
    }

    pub fn take(&mut self, length: usize) -> Option<Bytes> {
        (length <= self.rest.len()).then(|| self.rest.split_to(length))
    }

    pub fn varint(&mut self) -> Option<i64> {
        let mut zigzag = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.rest.try_get_u8().ok()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        None
    }

    /// Bytes after a varint, or null.
    pub fn var_bytes(&mut self) -> Option<Option<Bytes>> {
        usize::try_from(self.varint()?).map_or(Some(None), |length| self.take(length).map(Some))
    }
}

pub(crate) fn put_varint(to: &mut Vec<u8>, number: i64) {
    let mut zigzag = (number << 1 ^ number >> 63) as u64;
    while zigzag >= 0x80 {
        to.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    to.push(zigzag as u8);
}

pub(crate) fn put_var_bytes(to: &mut Vec<u8>, bytes: Option<&[u8]>) {
    put_varint(to, bytes.map_or(-1, |bytes| bytes.len() as i64));
    to.extend_from_slice(bytes.unwrap_or_default());
}

/// A type of the protocol. Where one is not nullable, null reads as empty.
pub trait Field: Sized {
    fn read(from: &mut Reader) -> Option<Self>;

    fn write(&self, to: &mut Vec<u8>, version: i16);

    fn encode(&self, version: i16) -> Vec<u8> {
        let mut to = Vec::new();
        self.write(&mut to, version);
        to
    }
}

macro_rules! integers {
    ($($type:ty)*) => {$(
        impl Field for $type {
            fn read(from: &mut Reader) -> Option<$type> {
                let mut bytes = [0; size_of::<$type>()];
                from.rest.try_copy_to_slice(&mut bytes).ok()?;
                Some(<$type>::from_be_bytes(bytes))
            }

            fn write(&self, to: &mut Vec<u8>, _: i16) {
                to.extend_from_slice(&self.to_be_bytes());
            }
        }
    )*};
}

integers!(i8 i16 i32 i64 u32);

impl Field for bool {
    fn read(from: &mut Reader) -> Option<bool> {
        Some(from.read::<i8>()? != 0)
    }

    fn write(&self, to: &mut Vec<u8>, _: i16) {
        to.push((*self).into());
    }
}

impl Field for Option<String> {
    fn read(from: &mut Reader) -> Option<Option<String>> {
        match usize::try_from(from.read::<i16>()?) {
            Ok(length) => String::from_utf8(from.take(length)?.into()).ok().map(Some),
            Err(_) => Some(None),
        }
    }

    fn write(&self, to: &mut Vec<u8>, version: i16) {
        match self {
            Some(text) => text.write(to, version),
            None => to.put_i16(-1),
        }
    }
}

impl Field for String {
    fn read(from: &mut Reader) -> Option<String> {
        from.read::<Option<String>>().map(Option::unwrap_or_default)
    }

    fn write(&self, to: &mut Vec<u8>, _: i16) {
        to.put_i16(self.len() as i16);
        to.extend_from_slice(self.as_bytes());
    }
}

impl Field for Bytes {
    fn read(from: &mut Reader) -> Option<Bytes> {
        let length = from.read::<i32>()?.max(0);
        from.take(length as usize)
    }

    fn write(&self, to: &mut Vec<u8>, _: i16) {
        to.put_i32(self.len() as i32);
        to.extend_from_slice(self);
    }
}

impl<T: Field> Field for Option<Vec<T>> {
    fn read(from: &mut Reader) -> Option<Option<Vec<T>>> {
        let Ok(count) = usize::try_from(from.read::<i32>()?) else {
            return Some(None);
        };
        from.entries = Some(from.entries + count).filter(|entries| *entries <= ENTRIES_MAX)?;
        (0..count)
            .map(|_| from.read())
            .collect::<Option<_>>()
            .map(Some)
    }

    fn write(&self, to: &mut Vec<u8>, version: i16) {
        match self {
            Some(entries) => entries.write(to, version),
            None => to.put_i32(-1),
        }
    }
}

impl<T: Field> Field for Vec<T> {
    fn read(from: &mut Reader) -> Option<Vec<T>> {
        from.read::<Option<Vec<T>>>().map(Option::unwrap_or_default)
    }

    fn write(&self, to: &mut Vec<u8>, version: i16) {
        to.put_i32(self.len() as i32);
        self.iter().for_each(|entry| entry.write(to, version));
    }
}

/// Defines messages as Kafka's definitions do: `name: type [versions] = default`. In other versions a field is not
/// written, and reads as its default.
macro_rules! messages {
    (@or $usual:expr) => { $usual };
    (@or $usual:expr, $given:expr) => { $given };
    ($($(#[$doc:meta])* struct $name:ident { $($field:ident: $type:ty $([$versions:expr])? $(= $default:expr)?,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> $name {
                $name { $($field: messages!(@or <$type>::default() $(, $default)?),)* }
            }
        }

        impl Field for $name {
            fn read(from: &mut Reader) -> Option<$name> {
                let mut message = $name::default();
                $(if messages!(@or true $(, ($versions).contains(&from.version))?) {
                    message.$field = from.read()?;
                })*
                Some(message)
            }

            fn write(&self, to: &mut Vec<u8>, version: i16) {
                $(if messages!(@or true $(, ($versions).contains(&version))?) {
                    self.$field.write(to, version);
                })*
            }
        }
    )*};
}

pub(super) use messages;
