/** Implements `murmur datacenter remove`. */
import { toCommandLabel } from '../../base/text/change-labels.ts'
import { escapeDeep } from '../../base/text/escape-text.ts'
import { formatList } from '../../base/text/format-list.ts'
import { command, msg, type MessageText } from '../../base/text/message.ts'
import type { DatacenterRemovalResponse } from '../../client/api/change-schemas.ts'
import { getAdviceMessage } from '../../client/received-advice.ts'
import { abortableSleep } from '../../client/when-aborted.ts'
import { callAgent, callAgentWithBody } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import { printLine, runAbortable, type CommandContext } from '../command-context.ts'
import { CommandFailure } from '../failure.ts'
import { formatPaddedTable } from '../layout/table.ts'
import { formatWarnings } from '../layout/warnings.ts'
import type { ChangeOptions } from './changes.ts'
import { waitForRing } from './ring-wait.ts'

const ROUTE = 'POST /v1/datacenters/remove'
const POLL_INTERVAL_MS = 250

export interface DatacenterRemovalOptions extends ChangeOptions {
  readonly acceptDataLoss?: true
  /** Names, host IDs or addresses, separated by commas. */
  readonly alsoRemove?: string
}

export async function removeDatacenters(
  datacenters: readonly string[],
  options: DatacenterRemovalOptions,
  context: CommandContext,
): Promise<void> {
  const url = resolveTargetUrl(options.api, context)
  const dry = options.dryRun === true
  const request = {
    datacenters: [...datacenters],
    alsoRemove: options.alsoRemove?.split(',').map((node) => node.trim()) ?? [],
    acceptDataLoss: options.acceptDataLoss === true,
    dry,
  }
  const { body, data } = await callAgentWithBody(url, ROUTE, { body: request })
  const plan = escapeDeep(data)
  const print = (line: MessageText): void => {
    if (!options.json) printLine(context.out, line)
  }
  for (const line of formatPlan(plan)) print(line)
  if (plan.next !== null) print(getAdviceMessage(plan))
  if (dry) print('This was a dry run: nothing was changed.')
  else if (options.wait === true) {
    if (plan.recovery) await runAbortable(context, (stop) => waitForRecovery(url, stop, context))
    const { epoch } = await waitForRing(url, undefined, context)
    await checkRemoved(url, datacenters)
    print(`Done at epoch ${epoch}.`)
  } else print(msg`Accepted. Follow its progress with ${command('moves')}.`)
  if (options.json) printLine(context.out, JSON.stringify(body, null, 2))
}

function formatPlan(plan: DatacenterRemovalResponse): string[] {
  const { nodes, keyspaces, recovery, rolledBack, cancelledJoins, waitsFor } = plan
  const head = [
    'Keyspace',
    'Replication',
    'Afterwards',
    'Ranges',
    'All replicas lost',
    'Quorum lost',
  ]
  const rows = keyspaces.map((each) => [
    ...[each.keyspace, each.before, each.after ?? 'no replicas'],
    ...[each.ranges, each.withoutReplica, each.withoutQuorum].map(String),
  ])
  return [
    nodes.length === 0
      ? 'No node is left to remove.'
      : `Nodes to remove permanently: ${nodes.join(', ')}. Writes that reached only them are lost.`,
    ...(recovery ? [RECOVERY_NOTE] : []),
    ...(rolledBack.length === 0
      ? []
      : [`Range movements to roll back: ${rolledBack.map(toCommandLabel).join('; ')}.`]),
    ...(cancelledJoins.length === 0
      ? []
      : [`Joining nodes that must start again with an empty disk: ${cancelledJoins.join(', ')}.`]),
    ...keyspaces.flatMap(({ keyspace, afterWaitingAlters = [] }) =>
      afterWaitingAlters.map(
        (after) => `A change of ${keyspace} is waiting. With it, the replication ends as ${after}.`,
      ),
    ),
    ...(waitsFor === undefined ? [] : [`The removal has to wait: ${waitsFor}.`]),
    ...formatWarnings(plan.warnings),
    ...(rows.length === 0 ? [] : ['', ...formatPaddedTable([head, ...rows]), '']),
  ]
}

const RECOVERY_NOTE =
  'The ring has no quorum without them, so the survivors continue with a new cluster ID. ' +
  'Lock state is reset, and no locks are granted for one minute.'

/** Waits until the agent has the recovered ring record. */
async function waitForRecovery(url: string, stop: AbortSignal, context: CommandContext) {
  let lastProgress = ''
  while (!stop.aborted) {
    await abortableSleep(POLL_INTERVAL_MS, stop)
    const { recoveryWaitsFor } = escapeDeep(await callAgent(url, 'GET /v1/moves', {}))
    if (recoveryWaitsFor === undefined) return
    const progress = `Recovery: waiting for ${formatList(recoveryWaitsFor) || 'the local disk'}`
    if (progress !== lastProgress) printLine(context.err, progress)
    lastProgress = progress
  }
  throw new CommandFailure(msg`Stopped waiting. The recovery continues; see ${command('doctor')}.`)
}

/** A stable ring is no proof of success, because a request may have been cancelled or rejected. */
async function checkRemoved(url: string, datacenters: readonly string[]): Promise<void> {
  for (const dc of datacenters) {
    const body = { datacenters: [dc], dry: true }
    const rest = await callAgent(url, ROUTE, { body }).catch((error: unknown) => {
      if (error instanceof CommandFailure && error.code === 'datacenter.unknown') return undefined
      throw error
    })
    if (rest === undefined) continue
    const isNamed = rest.keyspaces.some(({ before, after }) => after !== null && after !== before)
    if (rest.nodes.length > 0 || isNamed)
      throw new CommandFailure(
        `The removal of datacenter ${dc} was interrupted. Repeat the command.`,
      )
  }
}
