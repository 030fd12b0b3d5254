/**
 * The Helm chart's hook Jobs: node ring.mjs found|shrink PREFIX POD...
 *
 * `shrink` runs before an upgrade, against the running agents (RUNNING_API, RUNNING_PODS). It
 * rejects unsafe upgrades, decommissions the nodes whose pods will be removed, and pauses the
 * rollout of the RACKS.
 *
 * `found` runs afterwards. It rolls the change out one rack at a time, and bootstraps the ring, if
 * there is none, once all pods are up.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pauseRollout, rollOutByRack, statefulSets } from './turns.mjs'

/**
 * @typedef {{ name: string, hostId: string, liveness: string, state: string, dc: string, rack: string }} Member
 * @typedef {{ cluster: string, epoch: number | null, nodes: Member[] }} Status
 */

const [task, prefix = '', ...pods] = process.argv.slice(2)
const { RUNNING_API, RUNNING_PODS = '', RACKS = '', SETTINGS, PAUSE_MS = '2000' } = process.env
/** Allows for agents that are restarting. */
const STATUS_ATTEMPTS = 10

const splitWords = (/** @type {string} */ text) => text.split(' ').filter((word) => word !== '')
const pause = () => sleep(Number(PAUSE_MS))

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

async function rollOutAndBootstrap() {
  const hasReserve = () => (runCliJson('doctor') ?? { mayFail: 0 }).mayFail !== 0
  await rollOutByRack(statefulSets(splitWords(RACKS)), { pause, hasReserve })
  for (;;) {
    const result = await fetchStatus(Infinity)
    if (result?.epoch !== null) return
    const { nodes } = result
    const up = nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name)
    if (pods.every((pod) => up.includes(pod))) break
    await pause()
  }
  console.log(runCli('cluster', 'found'))
}

async function prepareUpgrade() {
  if (RUNNING_API) process.env['MURMUR_API'] = RUNNING_API
  const wanted = SETTINGS === undefined ? undefined : validateSettings(SETTINGS)
  const racks = statefulSets(splitWords(RACKS))
  // Fail before any node is decommissioned if the Kubernetes API is unreachable.
  await racks.read()
  const running = splitWords(RUNNING_PODS)
  const removedPods = running.filter((pod) => !pods.includes(pod))
  const result = await fetchStatus(removedPods.length > 0 ? STATUS_ATTEMPTS : 1)
  if (result === undefined) handleUnreachableAgents(removedPods)
  else {
    // Older chart versions do not set RUNNING_PODS. The fallback is the name prefix, which may also
    // match another release.
    const sets = new Set([...running, ...pods].map(statefulSetName))
    const ours = result.nodes.filter(({ name, state }) => {
      const isOurs = running.length > 0 ? sets.has(statefulSetName(name)) : name.startsWith(prefix)
      return isOurs && state !== 'left'
    })
    if (wanted !== undefined && result.epoch !== null)
      checkClusterAndDc(wanted, result.cluster, ours)
    const gone = ours.filter(({ name }) => !pods.includes(name))
    if (gone.length > 0 && result.epoch !== null) decommission(gone, result.nodes)
  }
  await pauseRollout(racks)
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
  try {
    const result = runCli('agent', '--check', '--config', file, '--api', '0.0.0.0:7980')
    const [, cluster = '', dc = ''] = /^ +cluster +(.*)\n +place +([^,]*)/m.exec(result) ?? []
    return { cluster, dc }
  } catch {
    throw new UpgradeRejected('The settings are invalid; see the error above.')
  }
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
 * Decommissions the nodes, but only after checking that all of them can leave.
 *
 * @param {readonly Member[]} gone
 * @param {readonly Member[]} all
 */
function decommission(gone, all) {
  const down = gone.filter(({ liveness }) => liveness === 'down').map(({ name }) => name)
  if (down.length > 0)
    throw new UpgradeRejected(
      `Cannot decommission nodes that are down: ${down.join(', ')}. Restart their pods or, if they are lost for good, ` +
        `run \`murmur remove ${down.join(' ')} --wait\` in a running pod. Then retry the upgrade.`,
    )
  for (const { name, hostId } of gone) {
    const { verdict, why } = runCliJson('decommission', hostId, '--dry-run') ?? {}
    if (verdict === undefined || verdict === 'refused' || verdict === 'waits')
      throw new UpgradeRejected(
        `Cannot decommission ${name}: ${why ?? 'see above'}. ${KEEP_POD_ADVICE}`,
      )
  }
  if (gone.length > 1) checkRemainingReplicas(gone, all)
  for (const { name, hostId } of gone)
    console.log(`${name}: ${runCli('decommission', hostId, '--wait')}`)
}

const KEEP_POD_ADVICE =
  'Keep its pod in this upgrade, and check `murmur doctor` and `murmur keyspace list`.'

/**
 * A dry run covers only one node, so this checks the removal of several. Each keyspace must keep as
 * many nodes and racks as its replication factor, or as many as it had before. Mirrors `shortage`
 * in src/cluster/plan/membership.ts.
 *
 * @param {readonly Member[]} gone
 * @param {readonly Member[]} all
 */
function checkRemainingReplicas(gone, all) {
  /** @type {{ keyspaces: { name: string, replication: string }[] }} */
  const { keyspaces } = JSON.parse(runCli('describecluster', '--json'))
  const countRacks = (/** @type {Member[]} */ nodes) =>
    new Set(nodes.map(({ dc, rack }) => `${dc}/${rack}`)).size
  for (const { name, replication } of keyspaces)
    // `NetworkTopologyStrategy {dc1=3, dc2=2}` or `SimpleStrategy {3}`
    for (const [, dc, replicationFactor] of replication.matchAll(
      /(?:\{|, )(?:([^=,}]+)=)?(\d+)/g,
    )) {
      const before = all.filter((node) => node.state !== 'left' && node.dc === (dc ?? node.dc))
      const after = before.filter((node) => !gone.includes(node))
      const isShort = (/** @type {number} */ left, /** @type {number} */ now) =>
        left < Math.min(Number(replicationFactor), now)
      if (isShort(after.length, before.length) || isShort(countRacks(after), countRacks(before)))
        throw new UpgradeRejected(
          `Cannot decommission ${gone.map((node) => node.name).join(', ')}: keyspace ${name} has replication factor ${replicationFactor}, ` +
            `but only ${after.length} nodes in ${countRacks(after)} racks would remain. Remove fewer pods.`,
        )
    }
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
  process.exitCode = 1
}
