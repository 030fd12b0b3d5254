/**
 * Bugs for mutation tests of what an application sees of channels, shards and locks. They are applied
 * only to test bundles.
 */
import type { PlantedBug } from './planted.ts'
import type { ScenarioFilter } from './scenario-filters.ts'

const hasApplication: ScenarioFilter = ({ application }) => application !== undefined
const hasHangingAnswers: ScenarioFilter = ({ application }) => application?.answersHang === true
const hasHangingStops: ScenarioFilter = ({ application }) => application?.stopsHang === true

const ORDER = 'features/channels/agent/delivery-order.ts'
const CHANNELS = 'features/channels/agent/channels.ts'
const ROUTER = 'features/channels/agent/channel-relay.ts'
const SHARD = 'features/sharding/agent/local-shard.ts'

const bugs: readonly PlantedBug[] = [
  {
    bug: 'a direct message overtakes those on a replaced connection',
    seed: 11,
    file: ROUTER,
    right: `if (route === undefined) return sendChunks(to, RELAYED_METHOD, SERVICE_PREFIX)`,
    wrong: `const bare = { timeout, lane: SERVICE_PREFIX }
    if (route === undefined)
      return Promise.all(chunks.map((chunk) => rpc.ask(to, 'channel/send/' + to, chunk, bare)))`,
  },
  {
    bug: 'a late message from before its sender restarted is delivered',
    seed: 11,
    file: ORDER,
    right: `if (generation !== position.generation || messageId`,
    wrong: `if (generation !== position.generation) return true
    if (messageId`,
  },
  {
    bug: 'a message without a response is sent again',
    seed: 11,
    file: CHANNELS,
    right: `await this.router.send(to, chunks, wait ?? DEFAULT_TIMEOUT_MS)`,
    wrong: `await this.router.send(to, chunks, 100).catch(() => this.router.send(to, chunks, wait ?? DEFAULT_TIMEOUT_MS))`,
  },
  {
    bug: 'the send of an overtaken message succeeds',
    seed: 74,
    file: CHANNELS,
    right: `if (!isInOrder) throw new ServiceRejection(ABSENT_CODE, 'a later message has overtaken it')`,
    wrong: `if (!isInOrder) return EMPTY_RESPONSE`,
  },
  {
    bug: 'a message without a response is reported as undelivered',
    seed: 11,
    file: CHANNELS,
    right: `    case 'foreign':`,
    wrong: `    case 'foreign':
    case 'broken':`,
  },
  {
    bug: 'the messages of a restarted sender count as overtaken',
    seed: 11,
    file: ORDER,
    right: `position = { generation, lastId: 0,`,
    wrong: `position = { generation, lastId: position === undefined ? 0 : Infinity,`,
  },
  {
    bug: 'a shard is released before its stop has saved it',
    seed: 11,
    file: SHARD,
    right: `await this.runCallback('stop',`,
    wrong: `void this.runCallback('stop',`,
  },
  {
    bug: 'a graceful stop does not wait for its shards',
    seed: 11,
    file: 'features/sharding/index.ts',
    right: `groups?.close(deadline)`,
    wrong: `groups?.close(deadline - 15_000)`,
  },
  {
    bug: 'a graceful stop closes its locks without a handover',
    seed: 11,
    file: 'agent/runtime/shutdown.ts',
    right: `await Promise.race([this.handOver(), this.immediateStop.promise])`,
    wrong: ``,
  },
  {
    bug: 'a request that is not repeatable is retried after a broken connection',
    file: 'features/sharding/agent/forwarding.ts',
    right: `if (!isOutcomeUnknown || repeatable) return undefined`,
    wrong: `return undefined`,
  },
  {
    bug: 'a request that outlasts its shard gets its response',
    seed: 11,
    file: SHARD,
    right: `pendingReply.resolve(isHeld(lock) ? reply : UNKNOWN_OUTCOME_REPLY)`,
    wrong: `pendingReply.resolve(reply)`,
    also: [
      {
        file: SHARD,
        right: `for (const pendingReply of this.inFlight) pendingReply.resolve(UNKNOWN_OUTCOME_REPLY)`,
        wrong: ``,
      },
    ],
  },
  {
    bug: 'a shard is served while its stop runs',
    file: SHARD,
    right: `    this.servingLock = undefined
`,
    wrong: `    lock.signal.addEventListener('abort', () => (this.servingLock = undefined))
    if (lock.signal.aborted) this.servingLock = undefined
`,
  },
  {
    bug: 'a handover waits for ever for a request in flight',
    seed: 83,
    scenarioFilter: hasHangingAnswers,
    file: SHARD,
    right: `Math.min(servedUntil + timeoutMs, `,
    wrong: `Math.min(Infinity, `,
  },
  {
    bug: 'a handover waits for ever for a stop',
    scenarioFilter: hasHangingStops,
    file: SHARD,
    right: `(getLimitStart?.() ?? calledAt) + CALLBACK_TIMEOUT_MS`,
    wrong: `Infinity`,
  },
  {
    bug: 'a graceful stop waits for ever for a call of answer',
    seed: 74,
    scenarioFilter: hasHangingAnswers,
    file: 'features/channels/agent/application-rpc.ts',
    right: `timeoutMs: FINISH_TIMEOUT_MS,`,
    wrong: ``,
  },
  {
    bug: 'a shard that has lost its lock is not saved',
    seed: 11,
    file: SHARD,
    right: `if (lock.remainingMs() > 0)`,
    wrong: `if (!lock.signal.aborted)`,
  },
  {
    bug: 'a shard whose start has thrown keeps its lock',
    seed: 56,
    file: SHARD,
    right: `    if (!started) {
      await lock.release()`,
    wrong: `    if (!started) {`,
  },
  {
    bug: 'the signal of a lost lock does not abort',
    seed: 11,
    file: 'features/locks/agent/locks.ts',
    right: `lock.abort(() => createLostLockError(event))`,
    wrong: ``,
  },
  {
    bug: 'a stopping agent releases its locks without a second of notice',
    seed: 74,
    file: 'features/locks/agent/locks.ts',
    right: `this.allReleased.promise, WORK_STOP_MS, after)`,
    wrong: `this.allReleased.promise, 0, after)`,
  },
  {
    bug: 'a lock has the number of its request as its token',
    seed: 11,
    file: 'features/locks/agent/locks.ts',
    right: `this.grant(call, event.token)`,
    wrong: `this.grant(call, event.claim)`,
  },
]

export const applicationBugs = bugs.map((bug) => ({ scenarioFilter: hasApplication, ...bug }))
