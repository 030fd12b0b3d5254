/**
 * Headers that name the intended recipient of a request. An address does not identify an agent: a
 * recreated tunnel or a reinstalled host may lead to a different one. An agent rejects requests
 * that are intended for another.
 */

/** The expected host ID of the agent. */
export const HOST_ID_HEADER = 'murmur-host-id'
/** The expected cluster ID. */
export const CLUSTER_ID_HEADER = 'murmur-cluster-id'
