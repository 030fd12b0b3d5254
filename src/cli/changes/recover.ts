/**
 * Implements `murmur cluster recover`, which lets the surviving nodes continue after a permanent
 * loss of quorum. It modifies the data directories of stopped agents. Without --yes it only shows
 * what would be lost.
 */
import { findNodesByIdOrName } from '../../gossip/member-status.js'
import { formatList } from '../../base/format-list.js'
import { toSentence } from '../../base/sentence.js'
import { errorMessage } from '../../base/error-details.js'
import { remoteCommand } from '../../base/message.js'
import { escapeText } from '../../base/escape-text.js'
import { readFile } from 'node:fs/promises'
import { openStoppedNode, type StoppedNode } from '../../agent/disk/offline-recovery.js'
import { probeTcpPort } from '../../agent/net/tcp-probe.js'
import {
  computeKeyspaceLosses,
  findAdoptionObstacle,
  recoverRing,
} from '../../cluster/changes/recovery.js'
import { decodeRecord, type EncodedRecord } from '../../cluster/record/record-codec.js'
import { getClusterId, getNodeName, formatNodeNames } from '../../cluster/record/record.js'
import { CommandFailure, usageError } from '../failure.js'
import { formatPaddedTable } from '../layout/table.js'
import { writeFileAtomically } from '../text-files.js'
import type { CommandContext } from '../command-context.js'

/** Maximum number of members to test with a TCP connection before removing them. */
const MAX_PROBED_MEMBERS = 32

export interface RecoverOptions {
  readonly dataDir: string
  /** Names or host ids, separated by commas. */
  readonly survivors?: string
  /** Path at which to write the recovery file for the other survivors. */
  readonly out?: string
  /** Path of a recovery file that was created on another survivor. */
  readonly use?: string
  readonly yes?: true
}

/**
 * Creates the recovered ring record on the first survivor or, with --use, applies that record on
 * another survivor.
 */
export async function recover(options: RecoverOptions, context: CommandContext): Promise<void> {
  if ((options.survivors === undefined) === (options.use === undefined))
    throw usageError(
      'Specify either --survivors (on the first survivor) or --use FILE (on each of the others).',
    )
  if (options.survivors !== undefined && options.out === undefined)
    throw usageError(
      '--survivors needs --out FILE, for the recovery file that the other survivors use.',
    )
  const node = await openStoppedNode(options.dataDir)
  const print = (lines: readonly string[]): void => {
    context.out.write(`${lines.map(escapeText).join('\n')}\n`)
  }
  try {
    if (options.use === undefined) await createRecoveryRecord(node, options, print)
    else await applyRecoveryFile(node, options.use, print)
  } finally {
    await node.close()
  }
}

type LinePrinter = (lines: readonly string[]) => void

async function createRecoveryRecord(
  node: StoppedNode,
  options: RecoverOptions,
  print: LinePrinter,
): Promise<void> {
  const { record } = node
  const named = (options.survivors ?? '').split(',')
  const survivors = [...new Set(named.map((nameOrId) => resolveHostId(record, nameOrId)))]
  if (!survivors.includes(node.hostId)) {
    const name = getNodeName(record.record, node.hostId)
    throw usageError(`${options.dataDir} belongs to ${name}, which is missing from --survivors.`)
  }
  const recovery = recoverRing(record, survivors)
  if (recovery.kind === 'refused')
    throw new CommandFailure(`${toSentence(recovery.why)} ${recovery.next}`)
  print(formatRecoveryPlan(record, recovery.lost))
  const running = await findReachableMembers(record, recovery.lost)
  if (running.length > 0)
    print([
      `Warning: ${formatList(running)} ${running.length === 1 ? 'is' : 'are'} still running and would continue the old ring (split brain). ` +
        'Fix the network or the keyring between these hosts instead, or stop those nodes permanently first.',
    ])
  const { out = '' } = options
  if (options.yes !== true)
    throw new CommandFailure(
      running.length > 0
        ? `Nothing was changed. Do not recover while ${formatList(running, 'or')} is running.`
        : 'Nothing was changed. Repeat the command with --yes to accept this loss.',
    )
  await writeFileAtomically(out, recovery.encoded.bytes).catch((error: unknown) => {
    throw new CommandFailure(
      `Cannot write ${out} (${errorMessage(error)}). Choose another path for --out.`,
    )
  })
  await node.replace(recovery.encoded)
  print([
    describeResult(recovery.encoded),
    survivors.length === 1
      ? 'Next: start its agent.'
      : `Next: copy ${out} to each of the other survivors and run ${remoteCommand('cluster recover --data-dir DIR --use', out).text} there. Then start all survivors.`,
    'Keep the data directories of all nodes, including the removed ones, until you have verified your data.',
  ])
}

/** Returns the names of the members in `lost` that still accept connections. */
async function findReachableMembers(
  { record }: EncodedRecord,
  lost: readonly string[],
): Promise<string[]> {
  const probed = record.members
    .filter(({ hostId }) => lost.includes(hostId))
    .slice(0, MAX_PROBED_MEMBERS)
  const found = await Promise.all(
    probed.map(async ({ name, address }) =>
      (await probeTcpPort(address)) === 'open' ? [name] : [],
    ),
  )
  return found.flat()
}

async function applyRecoveryFile(
  node: StoppedNode,
  path: string,
  print: LinePrinter,
): Promise<void> {
  const bytes = await readFile(path).catch((error: unknown) => {
    throw new CommandFailure(`Cannot read ${path} (${errorMessage(error)}).`)
  })
  const encoded = decodeRecord(new Uint8Array(bytes))
  if (encoded === undefined)
    throw new CommandFailure(
      `${path} is not a recovery file. Use an exact copy of the file that --out wrote.`,
    )
  const rejection = findAdoptionObstacle(node.record, encoded, node.hostId)
  if (rejection !== undefined)
    throw new CommandFailure(`${toSentence(rejection.why)} ${rejection.next}`)
  await node.replace(encoded)
  print([describeResult(encoded)])
}

function describeResult(encoded: EncodedRecord): string {
  return `Recovered: this node is now at epoch ${encoded.record.epoch} of ring ${formatRingId(encoded)}.`
}

function formatRecoveryPlan({ record, digest }: EncodedRecord, lost: readonly string[]): string[] {
  const names = formatNodeNames(record, lost)
  const rows = computeKeyspaceLosses(record, lost).map((loss) =>
    [loss.keyspace, loss.ranges, loss.withoutReplica, loss.withoutQuorum].map(String),
  )
  const head = ['Keyspace', 'Ranges', 'All replicas lost', 'Quorum lost']
  return [
    `Ring ${formatRingId({ record, digest })} at epoch ${record.epoch}.`,
    `Nodes to remove permanently: ${names}. They can never rejoin this ring.`,
    ...(record.moves.length === 0 ? [] : [`Range movements to roll back: ${record.moves.length}.`]),
    ...(rows.length === 0 ? [] : ['', ...formatPaddedTable([head, ...rows]), '']),
    'Writes that reached only the removed nodes are lost.',
  ]
}

function resolveHostId({ record }: EncodedRecord, nameOrId: string): string {
  const found = findNodesByIdOrName(record.members, nameOrId.trim())
  const [only] = found
  if (only !== undefined && found.length === 1) return only.hostId
  if (only !== undefined) {
    const ids = found.map(({ hostId, address }) => `${hostId} at ${address}`).join(', ')
    throw usageError(
      `${found.length} members are named ${nameOrId}. Specify one by its host ID: ${ids}.`,
    )
  }
  const names = record.members.map(({ name }) => name).join(', ')
  throw usageError(`No member is named ${nameOrId}. The members are ${names}.`)
}

function formatRingId({ record, digest }: Pick<EncodedRecord, 'record' | 'digest'>): string {
  return getClusterId(record, digest).slice(0, 12)
}
