/** Findings about external stores, and about the keyspaces that any store keeps. */
import { manualStep, waitStep, type AdvisedStep } from '../../base/text/advice.ts'
import { formatList } from '../../base/text/format-list.ts'
import { command, msg } from '../../base/text/message.ts'
import { DROPPED_KEYSPACES_SETTING } from '../../cluster/cluster-settings.ts'
import { defineFinding, type NodeEvidence } from './definition.ts'
import { compareNatural } from '../../base/text/natural-order.ts'

/** `store of n1`, `stores of n1 and n2`. */
function describeStores(nodes: readonly string[]): string {
  return `${nodes.length === 1 ? 'store' : 'stores'} of ${formatList(nodes)}`
}

export function adviseStoreStart(nodes: readonly string[]): AdvisedStep {
  const names = formatList([...nodes].sort(compareNatural))
  return manualStep(
    nodes.length === 1
      ? `Start the store of ${names} with its data, or check its log`
      : `Start the stores of ${names} with their data, or check their logs`,
  )
}

export const STORE_FINDINGS = {
  'store.down': defineFinding<NodeEvidence>({
    summary: 'an external store is not connected to its agent',
    critical: false,
    cause: ({ node }) =>
      `The store of ${node} is not connected to its agent, or has not reported its ID and epoch`,
    impact: 'The replica counts as down, and range movements may wait for it.',
    runbook: {
      examples: [{ node: 'n3' }],
      background:
        "An external store is [your own service](own-data.md) that holds a node's rows, beside " +
        'an agent that runs with `--external-data`.',
      check:
        "Read the store's log. A store counts only while it keeps [its event " +
        'stream](own-data.md#connect) to the agent open, and once the agent has accepted [a ' +
        'report](own-data.md#report-the-serving-epoch).',
      fix: [adviseStoreStart(['n3'])],
    },
  }),

  'store.silent': defineFinding({
    summary: 'an external store has stopped answering its agent',
    critical: false,
    cause: () => 'The store is connected, but has stopped answering',
    impact: 'The replica counts as down until the store answers again.',
    steps: () => ["Check the store's process, its disk and its log"],
    runbook: {
      examples: [{}],
      background:
        'The store has left a [probe](own-data.md#answer-probes) unanswered for ten seconds. Its ' +
        'process is frozen, or its storage hangs or fails.',
    },
  }),

  'store.ahead': defineFinding<{ readonly servedEpoch: number }>({
    summary: 'an external store has served a later epoch than its agent knows',
    critical: true,
    cause: ({ servedEpoch }) =>
      `The store has served epoch ${servedEpoch}, which its agent has not reached`,
    impact: 'The store serves nothing, and the replica counts as down.',
    steps: () => [
      'If all agents were restored from a backup, stop the stores before you change anything, and ' +
        'see "Keep the rows of external stores after a restore" in docs/recovery.md',
    ],
    runbook: {
      examples: [{ servedEpoch: 12 }],
      background:
        "The agent's data directory was rolled back. If other agents have the later epoch, the " +
        'finding ends by itself. Otherwise [keep the ' +
        'rows](recovery.md#keep-the-rows-of-external-stores-after-a-restore).',
    },
  }),

  'keyspace.unlisted': defineFinding<{ readonly keyspaces: readonly string[] }>({
    summary: 'a store keeps the rows of a keyspace that the ring does not list',
    critical: false,
    cause: ({ keyspaces }) =>
      `The store keeps rows of ${formatList(keyspaces)}, which the ring does not list`,
    impact: 'The rows take space, and cannot be read. They stay, because no drop is known.',
    steps: ({ keyspaces }) => [
      msg`If nobody needs these rows, delete them on all nodes with
        ${command('config set', DROPPED_KEYSPACES_SETTING, keyspaces.join())}`,
      msg`When the finding has ended, run ${command('config reset', DROPPED_KEYSPACES_SETTING)}`,
    ],
    runbook: {
      examples: [{ keyspaces: ['orders@7'] }],
      background:
        'Either the agents were [restored from a backup](recovery.md#keep-the-rows-of-external-' +
        'stores-after-a-restore) that is older than the keyspace, or it was dropped so many ring ' +
        'changes ago that the agent no longer knows. `orders@7` is the keyspace `orders` that ' +
        'was created at epoch 7. The setting never affects a keyspace that exists.',
    },
  }),

  'store.changed': defineFinding<NodeEvidence>({
    summary: 'an external store has reported another ID than before',
    critical: true,
    cause: ({ node }) =>
      `The store of ${node} has another ID than before: it has lost its data, or belongs to another node`,
    impact: 'The agent rejects the store, and the replica counts as down.',
    runbook: {
      examples: [{ node: 'n3' }],
      check:
        "Make sure that the store's volume is mounted and belongs to this node, and that no " +
        'second store uses the same agent.',
      fix: [
        'Start the store with its data, not with a backup',
        'If the data is lost, stop the agent and [replace the ' +
          'node](nodes.md#replace-a-dead-node)',
      ],
    },
  }),

  'store.behind': defineFinding<
    NodeEvidence & { readonly servingEpoch: number; readonly epoch: number }
  >({
    summary: 'an external store serves an older epoch than its agent',
    critical: false,
    cause: ({ node, servingEpoch, epoch }) =>
      `The store of ${node} serves epoch ${servingEpoch}; its agent is at epoch ${epoch}`,
    impact: 'Range movements may wait for this store.',
    steps: () => ['If the store does not catch up, check its log and restart it'],
    runbook: {
      examples: [{ node: 'n3', servingEpoch: 11, epoch: 12 }],
      check:
        "On the store's agent, the field `served` of `GET /v1/moves` shows the epoch that the " +
        'store has reported.',
    },
  }),

  'store.no-repair': defineFinding<{ readonly nodes: readonly string[] }>({
    summary: 'an external store takes no part in repair',
    critical: false,
    cause: ({ nodes }) => `Repair leaves out the ${describeStores(nodes)}`,
    impact: 'A replica that has missed writes may stay stale, and no report can show it.',
    steps: () => ['Make the store take part in repair'],
    runbook: {
      examples: [{ nodes: ['n3'] }],
      background:
        'The protocol for external stores describes [how to take part](own-data.md#repair).',
      check: '`murmur repair status` names the stores.',
    },
  }),

  'store.stale': defineFinding<NodeEvidence>({
    summary: 'an external store may have missed writes, and has not caught up',
    critical: false,
    cause: ({ node }) => `The store of ${node} may have missed writes, and has not caught up yet`,
    impact: 'Reads at a quorum are correct. Some rows may have one replica fewer.',
    steps: () => [
      waitStep('the store catches up automatically'),
      'If this lasts, check its log, and that it and the other stores can reach each other',
    ],
    runbook: {
      examples: [{ node: 'n3' }],
      background:
        'This is normal after a store has started, until it has compared its ranges with the ' +
        'other replicas.',
    },
  }),
}
