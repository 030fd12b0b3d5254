/**
 * Follows a release of the Helm chart from the previous version to its uninstallation, with real
 * Helm, controllers, scheduler, hooks and agents. `chart.release.test.ts` runs it through
 * `cluster.sh api`. The first failure ends the script.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { assertDefined } from '../../../src/base/assert.ts'
import { Client } from '../../../src/client/index.ts'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { waitForExit, type CommandResult } from '../../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../../harness/release-builds.ts'
import { until } from '../../harness/until.ts'
import { UpgradeLoad } from '../../released/upgrade-load.ts'
import { Kubelet, STORAGE_CLASS, provisionVolumes } from './kubelet.ts'
import { NAMESPACE, callKubernetes, listObjects } from './kubernetes.ts'
import type { Claim, Pod, StatefulSet } from './kubernetes.ts'
import { ROOT, createPodNetwork, loadImage } from './pod-sandbox.ts'
import { WebTier } from './web-tier.ts'
import { HAS_NEW_LEVEL } from '../../cluster/feature-levels.ts'

const ZONES = ['a', 'b', 'c']
const CONTROLLERS =
  'statefulset,job,serviceaccount,resourcequota,persistentvolume-binder,pvc-protection,garbagecollector,disruption'
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets'
/** The findings that report the load of the test machine. */
const BUSY_MACHINE = ['node.stalled', 'cluster.overloaded']
const ROWS_PER_STEP = 20
/** On a busy machine, a replica may pause for longer than the default timeout. */
const ROW_OPTIONS = { level: 'ALL', timeout: 30_000 } as const
const REQUEST_TIMEOUT_MS = 60_000
/** An observation makes every agent or the API server work. */
const OBSERVATION_PAUSE_MS = 500

const checkout = resolve('.')
const previous = dirname(dirname(buildCommit(LAST_RELEASE)))
const manual = readFileSync('docs/kubernetes.md', 'utf8')
const home = join(ROOT, 'home')
const kubelet = new Kubelet()
/** The rows that were written so far. */
const rows = new Map<string, string>()
let podsPerRack = 1
/** What the last check of the cluster found. */
let lastObservation: unknown

/** Runs a script as the operator. */
async function runScript(script: string, expectedCode = 0): Promise<void> {
  const env = {
    ...process.env,
    HOME: home,
    PATH: `${ROOT}/images/current/bin:${process.env['PATH']}`,
  }
  const { code, out, err } = await waitForExit(spawn('bash', ['-ec', script], { cwd: home, env }))
  assert.equal(code, expectedCode, `${script}\n${out}${err}`)
}

/** Returns the first command in the manual with this prefix. `pages.test.ts` parses these calls. */
function docCommand(prefix: string): string {
  const line = manual.split('\n').find((each) => each.trimStart().startsWith(prefix))
  return assertDefined(line, `${prefix} in the manual`)
}

const racksFlag = (counts: readonly number[]): string =>
  `--set-json 'racks=${JSON.stringify(counts.map((replicas, i) => ({ name: ZONES[i], replicas })))}'`

const upgrade = (flags: string, expectedCode = 0): Promise<void> =>
  runScript(`helm upgrade orders deploy/helm --reuse-values --timeout 10m ${flags}`, expectedCode)

const listPodNames = (): string[] =>
  ZONES.flatMap((rack) => Array.from({ length: podsPerRack }, (_, i) => `orders-${rack}-${i}`))

/** Runs the command in a pod. */
async function runMurmur(args: string, expectedCode = 0): Promise<CommandResult> {
  const result = await kubelet.getPod('orders-a-0').exec(['murmur', ...args.split(' ')])
  assert.equal(result.code, expectedCode, `murmur ${args}\n${result.out}${result.err}`)
  return result
}

const readToken = (): string => readFileSync(join(home, 'token'), 'utf8').trim()

function connect(): Client {
  return new Client({
    agents: [`http://${kubelet.getPod('orders-a-0').sandbox.address}:7980`],
    token: readToken(),
    timeout: REQUEST_TIMEOUT_MS,
  })
}

async function listHostIds(): Promise<Map<string, string>> {
  const { nodes } = await connect().status()
  return new Map(nodes.filter((it) => it.state === 'normal').map((it) => [it.name, it.hostId]))
}

async function listPartitions(): Promise<number[]> {
  const sets = await listObjects<StatefulSet>(STATEFUL_SETS)
  return sets.map(({ spec }) => spec.updateStrategy.rollingUpdate.partition)
}

/** What the hooks and Helm read. It lags behind the pods' own state. */
async function listReadyReplicas(): Promise<number[]> {
  const sets = await listObjects<StatefulSet>(STATEFUL_SETS)
  return sets.map(({ status }) => status.readyReplicas ?? 0)
}

/** A failed observation is repeated, because a request to a busy agent may time out. */
async function waitUntilEqual(observe: () => unknown, expected: unknown): Promise<void> {
  const matches = async (): Promise<boolean> => {
    lastObservation = await Promise.resolve().then(observe).catch(String)
    return isDeepStrictEqual(lastObservation, expected) || sleep(OBSERVATION_PAUSE_MS, false)
  }
  await until(matches, JSON.stringify(expected))
}

/** Waits until the ring has converged on the wanted pods and the doctor finds nothing but `tolerated`. */
async function waitUntilHealthy(tolerated: readonly string[] = []): Promise<void> {
  const names = listPodNames()
  await waitUntilEqual(
    () => kubelet.pods.map(({ pod, isServing }) => isServing && pod.metadata.name).sort(),
    names,
  )
  await waitUntilEqual(listReadyReplicas, [podsPerRack, podsPerRack, podsPerRack])
  await waitUntilEqual(
    async () => {
      const { nodes, settled } = await connect().status()
      const { findings } = await connect().doctor()
      const members = nodes.filter(({ state }) => state !== 'left')
      return {
        settled,
        nodes: members.map(({ name, state, liveness }) => `${name} ${state} ${liveness}`).sort(),
        findings: findings.filter(({ code }) => ![...BUSY_MACHINE, ...tolerated].includes(code)),
      }
    },
    { settled: true, nodes: names.map((name) => `${name} normal up`), findings: [] },
  )
  assert.deepEqual(await listPartitions(), [0, 0, 0])
}

/** Checks that every replica has every row, and then writes more. */
async function verifyAndWriteRows(prefix: string): Promise<void> {
  const client = connect()
  for (const [key, value] of rows)
    assert.equal((await client.get('shop', key, ROW_OPTIONS)).value, value)
  for (let i = 0; i < ROWS_PER_STEP; i++) {
    await client.put('shop', `${prefix}-${i}`, `value-${i}`, ROW_OPTIONS)
    rows.set(`${prefix}-${i}`, `value-${i}`)
  }
}

function assertRacksShareNoZone(): void {
  const placements = kubelet.pods.map(({ pod: { spec, metadata } }) => {
    return { zone: spec.nodeName?.split('-')[0], rack: metadata.labels?.['murmur/rack'] }
  })
  for (const { zone, rack } of placements)
    assert.ok(
      placements.every((other) => other.zone !== zone || other.rack === rack),
      JSON.stringify(placements),
    )
}

interface RolloutOptions {
  readonly maxUnavailable?: number
  /** The codes of the findings that may remain. */
  readonly tolerated?: readonly string[]
  /** What the operator does after the restarts. */
  readonly finish?: () => Promise<void>
}

/**
 * Runs a command that restarts all pods, and checks that they take turns and keep their identity.
 */
async function rollOut(
  command: () => Promise<void>,
  { maxUnavailable = 1, tolerated, finish }: RolloutOptions = {},
): Promise<void> {
  const hostIds = await listHostIds()
  const oldPods = kubelet.pods
  let fewestServing = Infinity
  const sampler = setInterval(() => {
    fewestServing = Math.min(fewestServing, kubelet.pods.filter((it) => it.isServing).length)
  }, 50)
  await command().finally(() => clearInterval(sampler))
  assert.equal(fewestServing, oldPods.length - maxUnavailable)
  assert.ok(oldPods.every(({ isFinished }) => isFinished))
  await finish?.()
  await waitUntilHealthy(tolerated)
  assert.deepEqual(await listHostIds(), hostIds)
}

async function readCleanupDelay(): Promise<string | undefined> {
  const { out } = await kubelet.getPod('orders-c-0').exec(['cat', '/etc/murmur/agent.yaml'])
  return /cleanupDelay: (\d+)/.exec(out)?.[1]
}

async function startCluster(): Promise<void> {
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run'])
  createPodNetwork()
  loadImage('previous', previous)
  loadImage('current', checkout)
  mkdirSync(home)
  symlinkSync(join(checkout, 'deploy'), join(home, 'deploy'))
  const flags = [
    '--kubeconfig',
    process.env['KUBECONFIG'] ?? '',
    '--leader-elect=false',
    '--secure-port=0',
  ]
  spawn('kube-controller-manager', [...flags, '--controllers', CONTROLLERS], { stdio: 'ignore' })
  spawn('kube-scheduler', flags, { stdio: 'ignore' })
  const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' }
  await callKubernetes('POST', '/apis/storage.k8s.io/v1/storageclasses', {
    metadata: { name: STORAGE_CLASS, annotations },
    provisioner: 'test/folder',
    allowVolumeExpansion: true,
  })
  await until(async () => (await listObjects(`${NAMESPACE}/serviceaccounts`)).length > 0)
  void kubelet.run()
}

async function addHost(name: string, memory: string, zone?: string): Promise<void> {
  const labels = { 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': zone }
  const capacity = { cpu: '4', memory, pods: '110' }
  const status = { capacity, allocatable: capacity }
  await callKubernetes('POST', '/api/v1/nodes', { metadata: { name, labels }, status })
  await callKubernetes('PATCH', `/api/v1/nodes/${name}`, { spec: { taints: null } })
}

/** The pods are only scheduled: the kubelet does not watch their namespace. */
async function scheduleTrialOnOneHost(): Promise<void> {
  await addHost('trial', '6Gi')
  await runScript(
    'helm install trial deploy/helm --namespace trial --create-namespace --set secret=keys,tls=false --no-hooks',
  )
  await waitUntilEqual(
    async () => {
      await provisionVolumes('trial')
      const pods = await listObjects<Pod>('/api/v1/namespaces/trial/pods?labelSelector=murmur/rack')
      return pods.map(({ metadata, spec }) => `${metadata.name} on ${spec.nodeName}`)
    },
    ['r1-0', 'r1-1', 'r2-0', 'r2-1', 'r3-0'].map((pod) => `trial-${pod} on trial`),
  )
  await callKubernetes('PATCH', '/api/v1/nodes/trial', { spec: { unschedulable: true } })
}

async function installPreviousRelease(): Promise<void> {
  for (const zone of ZONES) for (const i of [1, 2]) await addHost(`${zone}-${i}`, '16Gi', zone)
  await runScript(`${docCommand('murmur key new')}; ${docCommand('murmur access new')}
    ${docCommand('kubectl create secret')}
    helm install orders ${previous}/deploy/helm --set image=previous,secret=orders-keys,tls=false ${racksFlag([1, 1, 1])} --timeout 10m`)
  await waitUntilHealthy()
  await runMurmur('keyspace create shop --replication dc1=3 --wait')
}

/** Upgrades under load, as the changelog says, and rolls back once before the feature level rises. */
async function upgradeUnderMemoryQuota(): Promise<void> {
  await runScript('kubectl create quota memory --hard requests.memory=100Gi,limits.memory=100Gi')
  await runScript('kubectl wait quota memory --for jsonpath={.status.used} --timeout 5m')
  const listMembers = () => kubelet.pods.filter(({ pod }) => pod.metadata.labels?.['murmur/rack'])
  const urls = (): string[] =>
    listMembers().flatMap((it) => (it.isServing ? `http://${it.sandbox.address}:7980` : []))
  const load = new UpgradeLoad({ urls, token: readToken() })
  const web = new WebTier()
  const { out: joinToken } = await runMurmur('cluster join-token --quiet')
  await web.start('previous', joinToken, () => listMembers().map(({ sandbox }) => sandbox.address))
  await load.start()

  const upgradeImage = () => upgrade('--set image=current')
  await rollOut(upgradeImage, { tolerated: ['features.unused'] })
  await rollOut(() => runScript('helm rollback orders 1 --timeout 10m'))
  await rollOut(upgradeImage, {
    finish: async () => {
      if (HAS_NEW_LEVEL) await runMurmur('config upgrade', 1)
      await web.renew('current')
      await raiseFeatureLevel()
    },
  })
  assert.deepEqual(await load.finish(), [])
  const { requests, failures } = await web.finish()
  assert.deepEqual(failures, [])
  console.log(JSON.stringify({ ...load.summarize(), requests }))
}

/** Follows the doctor's advice. */
async function raiseFeatureLevel(): Promise<void> {
  if (!HAS_NEW_LEVEL) return
  await waitUntilEqual(async () => {
    const { findings } = await connect().doctor()
    return findings.some(({ code }) => code === 'features.unused')
  }, true)
  await runMurmur('config upgrade --wait')
  assert.equal((await connect().cluster()).features, MAX_FEATURE_LEVEL)
}

async function rejectUnsafeUpgrades(): Promise<void> {
  const observe = async () => ({
    epoch: (await connect().status()).epoch,
    pods: kubelet.pods.map(({ pod }) => pod.metadata.uid),
    partitions: await listPartitions(),
  })
  const before = await observe()
  // Each of these would also decommission a node that the ring can spare.
  const shrink = racksFlag([1, 2, 2])
  for (const flags of [
    `${shrink} --set settings.probePeriod=1`,
    `${shrink} --set settings.cluster=other`,
    `${shrink} --set settings.keyring=/etc/murmur/secret/missing`,
    `${shrink} --set storage.size=20Gi`,
    racksFlag([1, 2, 0]),
  ]) {
    const logCount = kubelet.logs.length
    await upgrade(flags, 1)
    assert.match(
      kubelet.logs.slice(logCount).join('\n'),
      /^== orders-shrink-\w+ ring: exit code 2$/m,
    )
    assert.deepEqual(await observe(), before, flags)
  }
}

/**
 * Kubernetes replaces the healthy orders-b-1 first, so Helm's `--wait` sees the crash loop, gives
 * up, and runs no further hook.
 */
async function repairCrashLoopByChangingSetting(): Promise<void> {
  const change = '--set settings.cleanupDelay=1000 --wait'
  const oldPods = kubelet.pods
  await rollOut(
    async () => {
      await kubelet.getPod('orders-b-0').kill()
      await waitUntilEqual(listReadyReplicas, [2, 1, 2])
      await upgrade(change, 1)
      for (const pod of oldPods)
        await until(() => pod.isFinished || sleep(OBSERVATION_PAUSE_MS, false))
    },
    { maxUnavailable: 2 },
  )
  assert.equal(await readCleanupDelay(), '1000')
  // As the manual advises, because `--reuse-values` ignores a failed revision.
  const newPods = kubelet.pods
  await upgrade(change)
  assert.ok(newPods.every(({ isServing }) => isServing))
}

async function scaleUp(): Promise<void> {
  podsPerRack = 2
  await upgrade(racksFlag([2, 2, 2]))
}

async function scaleDown(): Promise<void> {
  podsPerRack = 1
  await upgrade(racksFlag([1, 1, 1]))
}

async function loseVolume(): Promise<void> {
  const lost = kubelet.getPod('orders-c-0')
  const oldHostId = (await listHostIds()).get('orders-c-0')
  await lost.kill()
  await runScript('kubectl delete pvc data-orders-c-0 --wait=false; kubectl delete pod orders-c-0')
  await waitUntilHealthy()
  assert.notEqual((await listHostIds()).get('orders-c-0'), oldHostId)
}

async function rollBack(): Promise<void> {
  // Revision 4 is the last upgrade before the change of the setting. Helm keeps only ten.
  await rollOut(() => runScript('helm rollback orders 4 --timeout 10m'))
  assert.equal(await readCleanupDelay(), undefined)
}

/** The Job of the revision to return to still exists, and the rejected revision does not list it. */
async function rollBackRejectedUpgrade(): Promise<void> {
  const pods = kubelet.pods
  for (const helm of ['helm3', 'helm'])
    await runScript(`flags='--reuse-values --timeout 10m'
      ${helm} upgrade orders deploy/helm $flags
      if ${helm} upgrade orders deploy/helm $flags --set settings.probePeriod=1; then exit 1; fi
      ${helm} rollback orders --timeout 10m`)
  assert.ok(pods.every(({ isServing }) => isServing))
}

async function growVolumes(): Promise<void> {
  const before = kubelet.pods
  await runScript(`${docCommand('kubectl get pvc --selector')}
    ${docCommand('kubectl delete statefulset')}
    ${docCommand('helm upgrade orders deploy/helm --reuse-values --set storage')}`)
  assert.ok(before.every(({ isServing }) => isServing))
  const claims = await listObjects<Claim>(`${NAMESPACE}/persistentvolumeclaims`)
  assert.deepEqual(
    new Set(claims.map(({ spec }) => spec.resources.requests.storage)),
    new Set(['20Gi']),
  )
}

async function uninstall(): Promise<void> {
  await runScript('helm uninstall orders')
  await until(() => kubelet.pods.every(({ isServing }) => !isServing))
  // As the manual advises, because it is never safe for all pods to stop.
  await Promise.all(kubelet.pods.map((pod) => pod.exec(['murmur', 'drain'])))
  // The finished Job of the failed revision remains until its time to live has passed.
  const path = `${NAMESPACE}/pods?fieldSelector=status.phase!=Succeeded`
  await waitUntilEqual(async () => (await listObjects<Pod>(path)).length, 0)
  assert.equal((await listObjects(`${NAMESPACE}/persistentvolumeclaims`)).length, 6)
}

async function runStep(step: () => Promise<void>, check?: () => Promise<void>): Promise<void> {
  const start = Date.now()
  await step()
  await check?.()
  console.log(`ok      ${step.name} (${Math.round((Date.now() - start) / 1000)} s)`)
}

try {
  await runStep(startCluster)
  await runStep(scheduleTrialOnOneHost)
  for (const step of [
    installPreviousRelease,
    upgradeUnderMemoryQuota,
    scaleUp,
    repairCrashLoopByChangingSetting,
    rejectUnsafeUpgrades,
    scaleDown,
    loseVolume,
    rollBack,
    growVolumes,
    rollBackRejectedUpgrade,
  ])
    await runStep(step, async () => {
      await waitUntilHealthy()
      await verifyAndWriteRows(step.name)
      if (step !== installPreviousRelease) assertRacksShareNoZone()
    })
  await runStep(uninstall)
} catch (error) {
  process.exitCode = 1
  console.error('FAILED', error, JSON.stringify(lastObservation))
  await Promise.all(kubelet.pods.map((pod) => pod.kill()))
  console.log(kubelet.logs.slice(-12).join('\n'))
}
// All other processes end with the PID namespace.
process.exit()
