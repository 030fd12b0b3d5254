/** Fields that have the same meaning in many requests and responses. */
import * as v from 'valibot'
import { count } from './common-schemas.ts'
import { described } from './described.ts'

export const hostId = described(v.string(), "The node's host ID.")
export const nodeName = described(v.string(), "The node's name.")
export const nodeAddress = described(v.string(), "The node's gossip address.")
export const datacenter = described(v.string(), "The node's datacenter.")
export const rack = described(v.string(), "The node's rack.")
export const tokenCount = described(count, "The number of the node's tokens.")
export const clusterName = described(v.string(), 'The name of the cluster.')
export const clusterId = described(
  v.nullable(v.string()),
  'The ID of the ring, or null until it is bootstrapped.',
)
export const memberCount = described(v.number(), 'The number of ring members.')
export const ringEpoch = described(
  v.nullable(v.number()),
  'The epoch of the ring record, or null without a ring.',
)
export const ringDigest = described(
  v.nullable(v.string()),
  'The hash of the ring record, or null without a ring.',
)
export const recordEpoch = described(count, 'The epoch of the record.')
export const recordDigest = described(v.string(), 'The hash of the record.')
export const keyspaceName = described(v.string(), 'The name of the keyspace.')
export const rowKey = described(v.string(), 'The key of the row.')
export const tokenRange = described(
  v.tuple([v.string(), v.string()]),
  'The left token, which the range excludes, and the right token, which it includes.',
)
export const ADVICE = 'What to do, as text for people.'
export const advice = described(v.string(), ADVICE)
