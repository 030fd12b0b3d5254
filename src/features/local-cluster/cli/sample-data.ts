/**
 * Implements `murmur local up --sample`: a keyspace of sample rows, so that a new user's first join
 * has data to stream.
 */
import { randomBytes } from 'node:crypto'
import { callAgent, parseApiUrl } from '../../../cli/client/api.ts'
import { writeLocalState, type LocalAgent } from '../../../cli/client/local-cluster-state.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { formatBytes } from '../../../base/text/quantity.ts'
import { listDataDatacenters } from '../../../client/replication-factors.ts'
import { abortableSleep } from '../../../client/when-aborted.ts'
import { withFileLock } from '../../common/cli/file-lock.ts'
import { requireLocalState } from './cluster.ts'

const KEYSPACE = 'sample'
const MAX_REPLICAS = 3
const ROW_COUNT = 1000
/** At the lowest `streamThroughput`, a sixth node then streams its half for about four seconds. */
const VALUE_BYTES = 8192
/** A request may have 1 MiB. */
const ROWS_PER_BATCH = 100
const POLL_MS = 50
/** Generous, because repeating a write would only add to the load of a busy machine. */
const TIMEOUT_MS = 30_000

export const SAMPLE_DESCRIPTION = `The keyspace ${KEYSPACE} has the rows row1 to row${ROW_COUNT}, of ${formatBytes(VALUE_BYTES)} each.`

/**
 * Creates the keyspace and writes its rows, as soon as the ring exists. Every step can be repeated,
 * so the next start completes an interrupted one.
 *
 * @throws {CommandFailure} if that is not possible in time
 */
export async function writeSampleData(
  dir: string,
  { api }: LocalAgent,
  stop: AbortSignal,
): Promise<void> {
  const url = parseApiUrl(api)
  const deadline = performance.now() + TIMEOUT_MS
  const retry = async (step: () => Promise<void>): Promise<void> => {
    while (!stop.aborted) {
      try {
        await step()
        return
      } catch (error) {
        if (!(error instanceof CommandFailure) || performance.now() > deadline) throw error
      }
      await abortableSleep(POLL_MS, stop)
    }
  }
  await retry(() => requestKeyspace(url))
  await retry(() => checkKeyspaceKnown(url))
  const firstRows = Array.from(
    { length: ROW_COUNT / ROWS_PER_BATCH },
    (_, i) => i * ROWS_PER_BATCH + 1,
  )
  await Promise.all(firstRows.map((first) => retry(() => writeBatch(url, first, stop))))
  if (!stop.aborted) await markWritten(dir)
}

async function requestKeyspace(url: string): Promise<void> {
  const { epoch, keyspaces } = await callAgent(url, 'GET /v1/cluster', {})
  if (epoch === null) throw new CommandFailure('There is no ring yet.')
  if (keyspaces.some(({ name }) => name === KEYSPACE)) return
  const { nodes } = await callAgent(url, 'GET /v1/status', {})
  const factor = String(Math.min(MAX_REPLICAS, nodes.length))
  const replication = Object.fromEntries(listDataDatacenters(nodes).map((dc) => [dc, factor]))
  const body = { kind: 'create', keyspace: KEYSPACE, replication } as const
  await callAgent(url, 'POST /v1/changes', { body })
}

/** A replica that lacks the epoch would reject the rows, which would then be sent again. */
async function checkKeyspaceKnown(url: string): Promise<void> {
  const { keyspaces, agreed } = await callAgent(url, 'GET /v1/cluster', {})
  if (!agreed || keyspaces.every(({ name }) => name !== KEYSPACE))
    throw new CommandFailure('Not all nodes know the keyspace yet.')
}

async function writeBatch(url: string, first: number, stop: AbortSignal): Promise<void> {
  const put = Array.from({ length: ROWS_PER_BATCH }, (_, i): [string, string] => [
    `row${first + i}`,
    // Random, because the store would compress a pattern to almost nothing.
    randomBytes((VALUE_BYTES * 3) / 4).toString('base64'),
  ])
  const input = { keyspace: KEYSPACE, level: 'ALL', timeout: TIMEOUT_MS, body: { put } }
  const { results } = await callAgent(url, 'POST /v1/kv/:keyspace', input, {
    timeoutMs: TIMEOUT_MS,
    signal: stop,
  })
  const failed = results.filter((result) => 'error' in result).length
  if (failed > 0) throw new CommandFailure(`${failed} rows were not stored by all their replicas.`)
}

function markWritten(dir: string): Promise<void> {
  return withFileLock(dir, () => {
    writeLocalState(dir, { ...requireLocalState(dir), sample: 'written' })
    return Promise.resolve()
  })
}
