/**
 * Implements `murmur snapshot list`. Each snapshot is read to its end, which also detects
 * corruption.
 */
import { escapeText } from '../../../../base/text/escape-text.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { joinMessages } from '../../../../base/text/message.ts'
import { CommandFailure } from '../../../../cli/failure.ts'
import { formatDateTime } from '../../../../cli/layout/time.ts'
import { formatTable } from '../../../../cli/layout/table.ts'
import { closeSource } from '../rows/source.ts'
import { openSnapshot, openSnapshotSource } from './file.ts'

/** A summary of one snapshot. --json prints it, so the field names are frozen. */
interface ListedSnapshot {
  readonly file: string
  readonly cluster: string
  /** The ID of the ring, or null if an agent before 0.10.0 served the snapshot. */
  readonly clusterId: string | null
  /** When the snapshot was saved, in ISO 8601. */
  readonly at: string
  readonly members: number
  /** The nodes that were down at the time. */
  readonly away: readonly string[]
  /** The keyspaces that may be missing rows. */
  readonly short: readonly string[]
  /** The nodes that went on with their current rows, so that a moved value may be missing. */
  readonly yielded: readonly string[]
  /** Whether the rows show one point in time. */
  readonly pointInTime: boolean
  readonly keyspaces: readonly { readonly name: string; readonly rows: number }[]
}

/** @throws {CommandFailure} if any snapshot is invalid, after listing the others */
export async function listSnapshots(
  files: readonly string[],
  { json }: { readonly json?: true },
  context: CommandContext,
): Promise<void> {
  const listed: ListedSnapshot[] = []
  const failures: CommandFailure[] = []
  for (const file of files) {
    try {
      listed.push(await summarizeSnapshot(file, context))
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      failures.push(error)
    } finally {
      closeSource(file, context)
    }
  }
  const text = json
    ? JSON.stringify(listed, null, 2)
    : formatTable(buildTableRows(listed)).join('\n')
  if (listed.length > 0 || json) context.out.write(`${text}\n`)
  const [first] = failures
  if (first === undefined) return
  throw new CommandFailure(
    joinMessages(
      failures.map(({ unrendered }) => unrendered),
      '\n',
    ),
    first.exitCode,
  )
}

async function summarizeSnapshot(file: string, context: CommandContext): Promise<ListedSnapshot> {
  const { header, rows, incompleteKeyspaces, yieldedNodes } = await openSnapshot(
    await openSnapshotSource(file, context),
  )
  const counts = new Map(header.keyspaces.map(({ name }) => [name, 0]))
  for await (const { keyspace } of rows) counts.set(keyspace, (counts.get(keyspace) ?? 0) + 1)
  const { cluster, clusterId = null, at, members, away } = header
  const keyspaces = [...counts].map(([name, count]) => ({ name, rows: count }))
  const short = [...incompleteKeyspaces]
  const yielded = [...yieldedNodes]
  const pointInTime = header.pointInTime && short.length === 0
  return { file, cluster, clusterId, at, members, away, short, yielded, pointInTime, keyspaces }
}

function buildTableRows(listed: readonly ListedSnapshot[]): string[][] {
  const rows = listed.map(({ file, cluster, at, members, away, short, keyspaces, ...kind }) => [
    ...[file, cluster, formatDateTime(Date.parse(at)).slice(0, -4)],
    away.length === 0 ? String(members) : `${members}, without ${away.join(', ')}`,
    formatPointInTime(kind),
    keyspaces
      .map(
        ({ name, rows }) =>
          `${name} ${rows}${short.includes(name) ? ' (some may be missing)' : ''}`,
      )
      .join(', ') || 'none',
  ])
  return [['File', 'Cluster', 'Saved', 'Nodes', 'Point in time', 'Rows'], ...rows].map((row) =>
    row.map(escapeText),
  )
}

function formatPointInTime({
  pointInTime,
  yielded,
}: Pick<ListedSnapshot, 'pointInTime' | 'yielded'>): string {
  if (pointInTime) return 'yes'
  return yielded.length === 0 ? 'no' : `no, yielded on ${yielded.join(', ')}`
}
