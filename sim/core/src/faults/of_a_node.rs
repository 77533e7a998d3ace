//! What the faults of one whole node have in common.

/// Defines a fault whose only parameter is a node.
macro_rules! fault_of_a_node {
    ($(#[$about:meta])* $name:ident) => {
        $(#[$about])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name {
            /// Which node.
            pub node: $crate::world::NodeIndex,
        }

        impl $name {
            /// Any node.
            #[must_use]
            pub fn draw(nodes: u8, stream: &mut $crate::world::random::Stream) -> Self {
                Self { node: $crate::faults::scope::draw_node(nodes, stream) }
            }

            /// Parses the fault from `words`.
            ///
            /// # Errors
            /// The words are not a valid fault.
            pub fn read(
                words: &mut $crate::schedule::words::Words<'_>,
            ) -> Result<Self, $crate::schedule::words::Wrong> {
                Ok(Self { node: words.node()? })
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.node.fmt(f)
            }
        }
    };
}

pub(super) use fault_of_a_node;
