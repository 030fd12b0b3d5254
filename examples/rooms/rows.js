/**
 * Stores the text of a room in the cluster's key-value store, through the local agent's HTTP API.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from 'murmuration-cluster/client'

/** @typedef {import('./room.js').Rows} Rows */

const KEYSPACE = 'rooms'
const REPLICATION_FACTOR = 3
const RETRY_DELAY_MS = 100

/**
 * @param {{ api: string }} agent
 * @param {string} room
 * @param {import('murmuration-cluster').ShardLease} lease the lease on the room's shard. Its signal
 *   cancels requests, and its fencing token locks out the previous owner
 * @returns {Rows}
 */
export function createRoomStorage({ api }, room, { lock, token, signal }) {
  // URL normalization removes these names even if encoded, so the request would be retried forever.
  if (['', '.', '..'].includes(room)) throw new RangeError(`no room can be called "${room}"`)
  const query = new URLSearchParams({ fence: `${lock}:${token}` })
  const url = `http://${api}/v1/kv/${KEYSPACE}/${encodeURIComponent(room)}`
  /** @param {RequestInit} init @returns {Promise<{ value: string | null }>} */
  const fetchWithRetry = async (init) => {
    for (;;) {
      try {
        const response = await fetch(`${url}?${query.toString()}`, { ...init, signal })
        const result = /** @type {any} */ (await response.json())
        if (response.ok) return result
      } catch {
        // The connection failed, or the shard was lost. In the second case the pause below throws.
      }
      // Retry until the keyspace exists and enough replicas respond.
      await pause(RETRY_DELAY_MS, undefined, { signal })
    }
  }
  return {
    read: async () => (await fetchWithRetry({})).value,
    write: async (value) => {
      await fetchWithRetry({ method: 'PUT', body: value })
    },
  }
}

export function createKeyspace(/** @type {{ api: string }} */ { api }) {
  return new Client({ agents: api }).ensureKeyspace(KEYSPACE, { dc1: REPLICATION_FACTOR })
}
