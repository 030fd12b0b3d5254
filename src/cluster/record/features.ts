/**
 * The feature levels. A ring uses one level, which its record names, and every member understands it. So
 * agents of two releases form one cluster: what an earlier program cannot read, or would judge otherwise,
 * waits until an operator raises the level.
 */

// ANCHOR: features
/** The highest feature level that this program understands. */
export const FEATURES = 4

/** From this level on a record names the lock voters. */
export const LOCKS_LEVEL = 2
/** From this level on a record has room for settings that users name themselves, which are longer. */
export const OWN_SETTINGS_LEVEL = 2
/** From this level on every node says whether its copies are up to date. */
export const CURRENT_LEVEL = 2
/** From this level on every member reads the tokens of locks that guard a row. */
export const GUARD_LEVEL = 2
/** From this level on every member knows the promises and floors of a repair. */
export const REPAIR_LEVEL = 2

/** From this level on lock voters keep texts. */
export const TEXTS_LEVEL = 3
/**
 * From this level on a change of strategy refills every range that needs it, even if its replicas stay
 * the same.
 */
export const REFILL_LEVEL = 3
/** From this level on movements go on without nodes that are given up, whatever stage they are in. */
export const GIVING_UP_LEVEL = 3
/**
 * From this level on voters know a node that an operator kept from autoReplace by a mark that does not
 * depend on the horizon. Earlier programs would ask for its removal again and again.
 */
export const SPARING_LEVEL = 3
/** From this level on replicas take many rows with one question. */
export const BATCHES_LEVEL = 3

/**
 * From this level on a record forgets the oldest nodes that left: each member of the ring, and each node that may
 * join, remembers by itself that it was taken out.
 */
export const FORGETTING_LEVEL = 4
/** From this level on a movement begins only if the acknowledgements that end it fit beside the record. */
export const ROOM_LEVEL = 4
/** From this level on requests are decided in the order in which they were asked for, whichever agents were asked. */
export const ORDER_LEVEL = 4
/** From this level on no rebalance begins that would leave the ring less even than it is. */
export const EVENING_LEVEL = 4
/** From this level on the tokens of a joiner with many of them are chosen among fewer places. */
export const QUICK_TOKENS_LEVEL = 4
/** From this level on replicas say how late the stamps are that they have taken. */
export const MOMENTS_LEVEL = 4
/** From this level on every node puts together what voters of the locks send in fragments. */
export const FRAGMENTS_LEVEL = 4
/** From this level on a text that voters have from an earlier committee is read only after a ballot of the present one. */
export const INHERITED_LEVEL = 4
/** From this level on nodes tell what to do about their own findings as values too, not as text alone. */
export const STEPS_LEVEL = 4
/** From this level on the parts of a shared group are divided evenly, whatever the tokens of the ring. */
export const EVEN_PARTS_LEVEL = 4
/** Programs that understand this level remove dead members that kept nothing. The ring may work at a lower one. */
export const EPHEMERAL_LEVEL = 4
/** Programs that understand this level found a ring with fewer agents than they expect, if another one was told to. */
export const FEWER_FOUNDERS_LEVEL = 4
/** From this level on a lock voter whose disk is an old copy gives its seat to another member. */
export const UNSEATING_LEVEL = 4
/** From this level on no leave and no change of replication takes the last copy of a keyspace. */
export const LAST_COPY_LEVEL = 4
/** From this level on racks count neither for a leave nor for new tokens where SimpleStrategy ignores them. */
export const RACKLESS_LEVEL = 4
/** From this level on neither a new keyspace nor a movement that cannot be cancelled makes the ring wait for the dead. */
export const UNBLOCKING_LEVEL = 4
/** From this level on a reason that is cut short ends with a whole character. */
export const WHOLE_CHARACTERS_LEVEL = 4
// ANCHOR_END: features
