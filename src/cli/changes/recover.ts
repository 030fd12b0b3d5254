/**
 * Implements `murmur cluster recover`, which lets the surviving nodes continue after a permanent
 * loss of quorum. It modifies the data directories of stopped agents. Without --yes it only shows
 * what would be lost.
 */
import { listed } from '../../base/listed.js'
import { sentence } from '../../base/sentence.js'
import { errorText } from '../../base/thrown.js'
import { remoteCommand } from '../../base/message.js'
import { shown } from '../../base/shown.js'
import { readFile } from 'node:fs/promises'
import { openStopped, type StoppedNode } from '../../agent/disk/recovering.js'
import { knockAt } from '../../agent/net/knock.js'
import {
  givenUp,
  mayAdopt,
  recoverRing,
  type KeyspaceLoss,
} from '../../cluster/changes/recovery.js'
import { decodeRecord, type EncodedRecord } from '../../cluster/record/record-bytes.js'
import { clusterIdOf, nameIn, namesIn } from '../../cluster/record/record.js'
import { CommandFailure, wrongUse } from '../failure.js'
import { tableLines } from '../layout/table.js'
import { writeWhole } from '../text.js'
import type { CommandContext } from '../command-context.js'

/** Maximum number of members to test with a TCP connection before removing them. */
const KNOCKS = 32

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
    throw wrongUse(
      'Specify either --survivors (on the first survivor) or --use FILE (on each of the others).',
    )
  if (options.survivors !== undefined && options.out === undefined)
    throw wrongUse(
      '--survivors needs --out FILE, for the recovery file that the other survivors use.',
    )
  const node = await openStopped(options.dataDir)
  const say = (lines: readonly string[]): void => {
    context.out.write(`${lines.map(shown).join('\n')}\n`)
  }
  try {
    if (options.use === undefined) await makeRecord(node, options, say)
    else await useRecord(node, options.use, say)
  } finally {
    await node.close()
  }
}

type Say = (lines: readonly string[]) => void

async function makeRecord(node: StoppedNode, options: RecoverOptions, say: Say): Promise<void> {
  const { record } = node
  const named = (options.survivors ?? '').split(',')
  const survivors = [...new Set(named.map((called) => idOf(record, called)))]
  if (!survivors.includes(node.hostId)) {
    const name = nameIn(record.record, node.hostId)
    throw wrongUse(`${options.dataDir} belongs to ${name}, which is missing from --survivors.`)
  }
  const made = recoverRing(record, survivors)
  if (made.kind === 'refused') throw new CommandFailure(`${sentence(made.why)} ${made.next}`)
  say(recoveryLines(record, made.lost))
  const running = await answering(record, made.lost)
  if (running.length > 0)
    say([
      `Warning: ${listed(running)} ${running.length === 1 ? 'is' : 'are'} still running and would continue the old ring (split brain). ` +
        'Fix the network or the keyring between these hosts instead, or stop those nodes permanently first.',
    ])
  const { out = '' } = options
  if (options.yes !== true)
    throw new CommandFailure(
      running.length > 0
        ? `Nothing was changed. Do not recover while ${listed(running, 'or')} is running.`
        : 'Nothing was changed. Repeat the command with --yes to accept this loss.',
    )
  await writeWhole(out, made.sealed.bytes).catch((thrown: unknown) => {
    throw new CommandFailure(
      `Cannot write ${out} (${errorText(thrown)}). Choose another path for --out.`,
    )
  })
  await node.replace(made.sealed)
  say([
    describeResult(made.sealed),
    survivors.length === 1
      ? 'Next: start its agent.'
      : `Next: copy ${out} to each of the other survivors and run ${remoteCommand('cluster recover --data-dir DIR --use', out).text} there. Then start all survivors.`,
    'Keep the data directories of all nodes, including the removed ones, until you have verified your data.',
  ])
}

/** Returns the names of the members in `lost` that still accept connections. */
async function answering({ record }: EncodedRecord, lost: readonly string[]): Promise<string[]> {
  const asked = record.members.filter(({ hostId }) => lost.includes(hostId)).slice(0, KNOCKS)
  const found = await Promise.all(
    asked.map(async ({ name, address }) => ((await knockAt(address)) === 'open' ? [name] : [])),
  )
  return found.flat()
}

async function useRecord(node: StoppedNode, path: string, say: Say): Promise<void> {
  const bytes = await readFile(path).catch((thrown: unknown) => {
    throw new CommandFailure(`Cannot read ${path} (${errorText(thrown)}).`)
  })
  const sealed = decodeRecord(new Uint8Array(bytes))
  if (sealed === undefined)
    throw new CommandFailure(
      `${path} is not a recovery file. Use an exact copy of the file that --out wrote.`,
    )
  const refused = mayAdopt(node.record, sealed, node.hostId)
  if (refused !== undefined) throw new CommandFailure(`${sentence(refused.why)} ${refused.next}`)
  await node.replace(sealed)
  say([describeResult(sealed)])
}

function describeResult(sealed: EncodedRecord): string {
  return `Recovered: this node is now at epoch ${sealed.record.epoch} of ring ${idText(sealed)}.`
}

function recoveryLines({ record, digest }: EncodedRecord, lost: readonly string[]): string[] {
  const names = namesIn(record, lost)
  const rows = givenUp(record, lost).map(({ keyspace, ranges, gone, thin }: KeyspaceLoss) => [
    ...[keyspace, String(ranges), String(gone), String(thin)],
  ])
  const head = ['Keyspace', 'Ranges', 'All replicas lost', 'Quorum lost']
  return [
    `Ring ${idText({ record, digest })} at epoch ${record.epoch}.`,
    `Nodes to remove permanently: ${names}. They can never rejoin this ring.`,
    ...(record.moves.length === 0 ? [] : [`Range movements to roll back: ${record.moves.length}.`]),
    ...(rows.length === 0 ? [] : ['', ...tableLines([head, ...rows]), '']),
    'Writes that reached only the removed nodes are lost.',
  ]
}

function idOf({ record }: EncodedRecord, called: string): string {
  const found = record.members.filter(({ name, hostId }) => [name, hostId].includes(called.trim()))
  const [only] = found
  if (only !== undefined && found.length === 1) return only.hostId
  if (only !== undefined) {
    const ids = found.map(({ hostId, address }) => `${hostId} at ${address}`).join(', ')
    throw wrongUse(
      `${found.length} members are named ${called}. Specify one by its host ID: ${ids}.`,
    )
  }
  const names = record.members.map(({ name }) => name).join(', ')
  throw wrongUse(`No member is named ${called}. The members are ${names}.`)
}

function idText({ record, digest }: Pick<EncodedRecord, 'record' | 'digest'>): string {
  return clusterIdOf(record, digest).slice(0, 12)
}
