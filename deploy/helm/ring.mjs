/**
 * The Helm chart's Jobs: node ring.mjs found|shrink PREFIX POD... [--statefulset=BASE64]...
 *
 * `shrink` runs before an upgrade, against the running agents (RUNNING_API, RUNNING_PODS). It first
 * checks the new SETTINGS, the new StatefulSets, and that the nodes whose pods will be removed can
 * leave. Only then does it decommission those nodes, and pause the rollout of the RACKS.
 *
 * `found` with ROLLOUT_ONLY is the rollout Job, which Helm creates together with the StatefulSets. It
 * rolls the change out one rack at a time, whether or not Helm still waits.
 *
 * `found` without it is the hook that runs afterwards. It makes Helm wait for the ROLLOUT_JOB, and
 * bootstraps the ring, if there is none, once all pods are up and all seeds respond.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RolloutEnded, awaitRolloutJob, findUpdateError, pauseRollout } from './turns.mjs'
import { deleteJob, readJobState, rollOutByRack, statefulSets } from './turns.mjs'

/**
 * @typedef {{ name: string, hostId: string, liveness: string, state: string, dc: string, rack: string }} Member
 * @typedef {{ cluster: string, epoch: number | null, nodes: Member[] }} Status
 */

const { values: options, positionals } = parseArgs({
  options: { statefulset: { type: 'string', multiple: true, default: [] } },
  allowPositionals: true,
})
const [task, prefix = '', ...pods] = positionals
const { RUNNING_API, RUNNING_PODS = '', RACKS = '', SETTINGS } = process.env
const { REVISION = Infinity, ROLLOUT_JOB, ROLLOUT_ONLY } = process.env
const POLL_INTERVAL_MS = 1000
/** On this exit code, Kubernetes does not retry the Job. See templates/ring.yaml. */
const FINAL_EXIT_CODE = 2
/** Allows for agents that are restarting. */
const STATUS_ATTEMPTS = 20

const splitWords = (/** @type {string} */ text) => text.split(' ').filter((word) => word !== '')
const pause = () => sleep(POLL_INTERVAL_MS)

/** An error whose message explains why the upgrade was rejected and what to do next. */
class UpgradeRejected extends Error {}

/** @param {string[]} args */
function runCli(...args) {
  return execFileSync('murmur', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] })
}

/**
 * Runs a command and parses its JSON output. Returns undefined if it fails; the error is on stderr.
 *
 * @param {string[]} args
 */
function runCliJson(...args) {
  try {
    return JSON.parse(runCli(...args, '--json'))
  } catch {
    return undefined
  }
}

/**
 * Polls for the cluster status.
 *
 * @param {number} tries
 * @returns {Promise<Status | undefined>} undefined if no agent responded
 */
async function fetchStatus(tries) {
  for (let i = 0; i < tries; i++) {
    if (i > 0) await pause()
    const result = runCliJson('status')
    if (result !== undefined) return result
  }
  return undefined
}

async function rollOut() {
  if (ROLLOUT_JOB !== undefined) {
    console.log(`For the rollout, see \`kubectl logs job/${ROLLOUT_JOB}\`.`)
    // The Job may have finished already. The racks are then checked here.
    if (await awaitRolloutJob(() => readJobState(ROLLOUT_JOB), pause)) return
  }
  const hasReserve = () => (runCliJson('doctor') ?? { mayFail: 0 }).mayFail !== 0
  await rollOutByRack(statefulSets(splitWords(RACKS)), {
    revision: Number(REVISION),
    pause,
    hasReserve,
  })
}

async function rollOutAndBootstrap() {
  await rollOut()
  if (ROLLOUT_ONLY !== undefined) return
  for (;;) {
    const result = await fetchStatus(Infinity)
    if (result?.epoch !== null) return
    const { nodes } = result
    const up = nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name)
    if (pods.every((pod) => up.includes(pod)) && tryBootstrap()) return
    await pause()
  }
}

/** Returns false while a seed is silent: DNS may still list the address of a replaced pod. */
function tryBootstrap() {
  const args = ['cluster', 'bootstrap', '--json']
  const { status, stdout, stderr } = spawnSync('murmur', args, { encoding: 'utf8' })
  process.stderr.write(stderr)
  process.stdout.write(stdout)
  if (status === 0) return true
  if (stderr.includes('"seed.silent"')) return false
  throw new Error(`murmur ${args.join(' ')} has failed`)
}

async function prepareUpgrade() {
  if (RUNNING_API) process.env['MURMUR_API'] = RUNNING_API
  const wanted = SETTINGS === undefined ? undefined : validateSettings(SETTINGS)
  for (const encoded of options.statefulset) await validateStatefulSet(encoded)
  const departing = await checkRunningNodes(wanted)
  // A rollback can find its Job left from an earlier run. Helm would not restart it, and Helm 3
  // would fail, because the failed revision does not list it.
  if (ROLLOUT_JOB !== undefined) await deleteJob(ROLLOUT_JOB)
  // A decommission cannot be undone, so it follows all checks.
  await pauseRollout(statefulSets(splitWords(RACKS)), pods, () => {
    if (departing.length > 0) decommission(departing)
  })
}

/**
 * Takes nodes out of the ring. A node that dies and is removed meanwhile fails the command, but the
 * ring no longer needs its pod either.
 *
 * @param {string[]} hostIds
 */
function decommission(hostIds) {
  try {
    console.log(runCli('decommission', ...hostIds, '--wait'))
  } catch (error) {
    /** @type {{ hostId: string }[]} */
    const banned = runCliJson('describecluster')?.banned ?? []
    if (!hostIds.every((id) => banned.some(({ hostId }) => hostId === id))) throw error
    console.log('All departing nodes are out of the ring. Continuing.')
  }
}

/**
 * Checks the upgrade against the ring.
 *
 * @param {{ cluster: string, dc: string } | undefined} wanted
 * @returns {Promise<string[]>} the host IDs of the nodes to decommission
 */
async function checkRunningNodes(wanted) {
  const running = splitWords(RUNNING_PODS)
  const removedPods = running.filter((pod) => !pods.includes(pod))
  const status = await fetchStatus(removedPods.length > 0 ? STATUS_ATTEMPTS : 1)
  if (status === undefined) {
    handleUnreachableAgents(removedPods)
    return []
  }
  if (status.epoch === null) return []
  // Older chart versions do not set RUNNING_PODS. The fallback is the name prefix, which may also
  // match another release.
  const sets = new Set([...running, ...pods].map(statefulSetName))
  const ours = status.nodes.filter(({ name, state }) => {
    const isOurs = running.length > 0 ? sets.has(statefulSetName(name)) : name.startsWith(prefix)
    return isOurs && state !== 'left'
  })
  if (wanted !== undefined) checkClusterAndDc(wanted, status.cluster, ours)
  const departing = ours.filter(({ name }) => !pods.includes(name))
  if (departing.length > 0) checkDecommission(departing)
  return departing.map(({ hostId }) => hostId)
}

/**
 * Rejects a StatefulSet that Helm would fail to apply after this Job has had its effects.
 *
 * @param {string} encoded the new StatefulSet as JSON, in base64
 */
async function validateStatefulSet(encoded) {
  const error = await findUpdateError(JSON.parse(Buffer.from(encoded, 'base64').toString()))
  if (error !== undefined)
    throw new UpgradeRejected(
      `${error}\nIf you changed storage.size or storage.class, see "Grow the volumes" in docs/kubernetes.md.`,
    )
}

/**
 * Validates the new settings with the agent of the new image.
 *
 * @param {string} settings as JSON
 * @returns {{ cluster: string, dc: string }}
 */
function validateSettings(settings) {
  const file = join(tmpdir(), 'settings.json')
  writeFileSync(file, settings)
  /** @type {Record<string, unknown>} */
  const parsed = JSON.parse(settings)
  for (const name of ['keyring', 'tokensFile', 'apiCert', 'apiKey']) {
    const path = parsed[name]
    if (typeof path === 'string' && path.startsWith('/etc/murmur/') && !existsSync(path))
      throw new UpgradeRejected(`${path} does not exist. Add that key to the Secret.`)
  }
  const effective = runCliJson('agent', '--check', '--config', file, '--api', '0.0.0.0:7980')
  if (effective === undefined)
    throw new UpgradeRejected('The settings are invalid; see the error above.')
  return effective
}

/**
 * Rejects a change of cluster name or datacenter, because agents would not start on their existing
 * volumes.
 *
 * @param {{ cluster: string, dc: string }} wanted
 * @param {string} cluster
 * @param {readonly Member[]} ours
 */
function checkClusterAndDc(wanted, cluster, ours) {
  const dc = ours.find(({ name }) => pods.includes(name))?.dc ?? wanted.dc
  if (cluster !== wanted.cluster || dc !== wanted.dc)
    throw new UpgradeRejected(
      `settings.cluster and settings.dc cannot change: the volumes belong to cluster ${cluster} in datacenter ${dc}.`,
    )
}

/**
 * Rejects the upgrade unless all of the nodes can leave together.
 *
 * @param {readonly Member[]} nodes
 */
function checkDecommission(nodes) {
  const down = nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name)
  if (down.length > 0)
    throw new UpgradeRejected(
      `Cannot decommission nodes that are down: ${down.join(', ')}. Restart their pods or, if they are lost for good, ` +
        `run \`murmur remove ${down.join(' ')} --wait\` in a running pod. Then retry the upgrade.`,
    )
  const hostIds = nodes.map(({ hostId }) => hostId)
  const { verdict, why = 'see above' } = runCliJson('decommission', ...hostIds, '--dry-run') ?? {}
  if (verdict !== 'done')
    throw new UpgradeRejected(
      `Cannot decommission ${nodes.map(({ name }) => name).join(', ')}: ${why}. Remove fewer pods in this ` +
        'upgrade, and check `murmur doctor` and `murmur keyspace list`.',
    )
}

/** @param {string} pod */
function statefulSetName(pod) {
  return pod.replace(/-\d+$/, '')
}

/**
 * Allows an upgrade without reachable agents, since it may be the fix, unless it removes pods.
 *
 * @param {string[]} removedPods
 */
function handleUnreachableAgents(removedPods) {
  if (removedPods.length > 0)
    throw new UpgradeRejected(
      `Cannot decommission ${removedPods.join(', ')}: no agent is reachable. Keep these pods in this upgrade and remove ` +
        'them in a later one, or pass --no-hooks to stop them without decommissioning (their volumes are kept).',
    )
  console.log('No agent is reachable, but this upgrade removes no pods. Continuing.')
}

try {
  await (task === 'found' ? rollOutAndBootstrap() : prepareUpgrade())
} catch (error) {
  const why = error instanceof Error ? error.message : String(error)
  console.error(error instanceof UpgradeRejected ? `Nothing was changed. ${why}` : why)
  const isFinal = error instanceof UpgradeRejected || error instanceof RolloutEnded
  process.exitCode = isFinal ? FINAL_EXIT_CODE : 1
}
