/** Ways to change the store of `store.ts`: planted mistakes, and a correct storage that is slow. */
import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../../src/base/random.ts'
import type { DataPlaneTask } from '../../../src/client/client.ts'
import type { RowStorage, StoreRow } from '../../../src/store/row-storage.ts'
import { WHOLE_RING } from '../../../src/store/token-intervals.ts'
import { MemoryStorage } from '../memory-storage.ts'

type Message = Record<string, unknown>
type CopyTask = Extract<DataPlaneTask, { kind: 'copy' }>

export interface StoreVariant {
  /** Returns the functions that replace those of a correct storage. */
  storage?(correct: RowStorage): Partial<RowStorage>
  /** Changes a message from another store, given the epoch that this one last reported. */
  request?(message: Message, epoch: number): Message
  reply?(message: Message): Message
  /** Changes the ranges that the agent tells the store to stream. */
  ranges?(ranges: CopyTask['tasks'], directory: string): CopyTask['tasks']
}

export interface PlantedMistake extends StoreVariant {
  /** The code of the rule that must fail, or its part before a dot. Only for `storage` and `transport` does the library run its checks. */
  readonly rule: string
}

const mapRows = (change: (row: StoreRow) => StoreRow) => (correct: RowStorage) => ({
  merge: (keyspace: string, rows: readonly StoreRow[]) => correct.merge(keyspace, rows.map(change)),
})

/** Deletes the stored versions of these keys, whichever they are. */
async function erase(storage: RowStorage, keyspace: string, rows: readonly StoreRow[]) {
  const stored = await storage.scan(keyspace, WHOLE_RING, Infinity)
  await storage.delete(
    keyspace,
    stored.filter(({ key }) => rows.some((row) => row.key === key)),
  )
}

/** The library's own rows are left alone, so that the store starts. */
const isUserKeyspace = (keyspace: string): boolean => /@[1-9]/.test(keyspace)

/** Each must break its rule on a cluster. */
export const PLANTED_MISTAKES: Readonly<Record<string, PlantedMistake>> = {
  'cleanup leaves out tombstones': {
    rule: 'drop',
    request(message) {
      if (message['kind'] !== 'handover') return message
      const rows = message['rows'] as Message[]
      return { ...message, rows: rows.filter((row) => row['value'] !== null) }
    },
  },
  'only the first page is streamed': {
    rule: 'stream',
    reply: (message) => ({ ...message, next: null }),
  },
  'progress is saved before the range': {
    rule: 'stream',
    ranges(ranges, directory) {
      if (existsSync(`${directory}/first-range-done`)) return ranges.slice(1)
      writeFileSync(`${directory}/first-range-done`, '')
      return ranges
    },
  },
  'the range that wraps around is not streamed': {
    rule: 'stream',
    ranges: (ranges) => ranges.filter(({ range }) => BigInt(range[0]) < BigInt(range[1])),
  },
  'replicas ignore the epoch of a write': {
    rule: 'epoch.stale-write',
    request: (message, epoch) => ({ ...message, epoch }),
  },
  'writes become durable only later': {
    rule: 'crash',
    storage(correct) {
      const pending = new MemoryStorage()
      return {
        async scan(keyspace, interval, limit) {
          pending.merge(keyspace, await correct.scan(keyspace, interval, limit))
          return pending.scan(keyspace, interval, limit)
        },
        merge(keyspace, rows) {
          pending.merge(keyspace, rows)
          setTimeout(() => void correct.merge(keyspace, rows), isUserKeyspace(keyspace) ? 5000 : 0)
        },
      }
    },
  },
  'storage ignores the keyspace': {
    rule: 'keyspaces',
    storage(correct) {
      const getTable = (keyspace: string): string => (isUserKeyspace(keyspace) ? 'all' : keyspace)
      return {
        scan: (keyspace, interval, limit) => correct.scan(getTable(keyspace), interval, limit),
        merge: (keyspace, rows) => correct.merge(getTable(keyspace), rows),
      }
    },
  },
  'merge erases a deleted row': {
    rule: 'tombstones',
    storage: (correct) => ({
      merge: (keyspace, rows) =>
        isUserKeyspace(keyspace) && rows.every(({ value }) => value === null)
          ? erase(correct, keyspace, rows)
          : correct.merge(keyspace, rows),
    }),
  },
  'values are stored as text': {
    rule: 'values',
    storage: mapRows((row) => ({
      ...row,
      value: row.value && Buffer.from(Buffer.from(row.value).toString()),
    })),
  },
  'an empty value becomes a delete': {
    rule: 'values',
    storage: mapRows((row) => (row.value?.length === 0 ? { ...row, value: null } : row)),
  },
  'keys ignore case': {
    rule: 'keys',
    storage: mapRows((row) => ({ ...row, key: row.key.toLowerCase() })),
  },
  'scan excludes its last token': {
    rule: 'rows',
    storage: (correct) => ({
      scan: (keyspace, { first, last }, limit) =>
        correct.scan(keyspace, { first, last: isUserKeyspace(keyspace) ? last - 1n : last }, limit),
    }),
  },
  'replies lose their text beyond 100,000 characters': {
    rule: 'transport',
    reply: ({ text, ...rest }) => ({ ...rest, text: String(text).slice(0, 100_000) }),
  },
  'delete ignores the version': {
    rule: 'storage',
    storage: (correct) => ({ delete: (keyspace, rows) => erase(correct, keyspace, rows) }),
  },
  'the ID of the ring is not kept': {
    rule: 'ring.foreign',
    storage: (correct) => ({
      scan: (keyspace, interval, limit) =>
        keyspace === '@system' && interval.first === 3n
          ? []
          : correct.scan(keyspace, interval, limit),
    }),
  },
}

/** The rule `storage` finds these too. It needs no cluster, so they are tested without one. */
export const STORAGE_MISTAKES: Readonly<Record<string, StoreVariant>> = {
  'scan returns at most 100 rows': {
    storage: (correct) => ({
      scan: (keyspace, interval, limit) => correct.scan(keyspace, interval, Math.min(limit, 100)),
    }),
  },
  'scan orders by key': {
    storage: (correct) => ({
      scan: async (keyspace, interval, limit) =>
        [...(await correct.scan(keyspace, interval, Infinity))]
          .sort((a, b) => (a.key < b.key ? -1 : 1))
          .slice(0, limit),
    }),
  },
  'scan ignores its limit': {
    storage: (correct) => ({
      scan: (keyspace, interval) => correct.scan(keyspace, interval, Infinity),
    }),
  },
  'tokens are stored as floats': {
    storage: mapRows((row) => ({ ...row, token: BigInt(Number(row.token)) })),
  },
  'versions are cut short': {
    storage: mapRows((row) => ({ ...row, version: row.version.slice(0, 32) })),
  },
  'merge ignores versions': {
    storage: (correct) => ({
      async merge(keyspace, rows) {
        await erase(correct, keyspace, rows)
        await correct.merge(keyspace, rows)
      },
    }),
  },
  'keys are cut short beyond 2000 bytes': {
    storage: mapRows((row) => ({ ...row, key: row.key.slice(0, 2000) })),
  },
  'values are cut short just below 16 MiB': {
    storage: mapRows((row) => ({ ...row, value: row.value?.subarray(0, 2 ** 24 - 1) ?? null })),
  },
  'merge skips long keys': {
    storage: (correct) => ({
      merge: (keyspace, rows) =>
        correct.merge(
          keyspace,
          rows.filter(({ key }) => key.length < 512),
        ),
    }),
  },
  'scan ends after 2 MiB': {
    storage: (correct) => ({
      async scan(keyspace, interval, limit) {
        let bytes = 0
        const rows = await correct.scan(keyspace, interval, limit)
        return rows.filter(({ value }, i) => (bytes += value?.length ?? 0) <= 2 ** 21 || i === 0)
      },
    }),
  },
  'delete does nothing': { storage: () => ({ delete: () => undefined }) },
}

export const CRASH_MESSAGE = 'the disk has failed'

export const OTHER_VARIANTS: Readonly<Record<string, StoreVariant>> = {
  correct: {},
  crashing: {
    storage: (correct) => ({
      merge(keyspace, rows) {
        if (!rows.some(({ key }) => key === 'overwritten-n1')) return correct.merge(keyspace, rows)
        console.error(CRASH_MESSAGE)
        return process.exit(1)
      },
    }),
  },
  /** Like `delayed.go`. Some calls take so long that the ring changes meanwhile. */
  delayed: {
    storage(correct) {
      const random = Random.from(Number(process.env['STORE_PORT']))
      const pause = (): Promise<void> => sleep(random.int(random.int(50) === 0 ? 500 : 8))
      const delay = async <T>(call: () => T): Promise<T> => {
        await pause()
        const result = await call()
        await pause()
        return result
      }
      return {
        scan: async (keyspace, interval, limit) =>
          await delay(() => correct.scan(keyspace, interval, limit)),
        merge: async (keyspace, rows) => await delay(() => correct.merge(keyspace, rows)),
        async delete(keyspace, rows) {
          if (isUserKeyspace(keyspace)) await sleep(2000 + random.int(2000))
          await delay(() => correct.delete(keyspace, rows))
        },
      }
    },
  },
}
