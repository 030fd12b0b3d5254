/**
 * Stands in for the kubelets of all hosts, and for a storage driver. It runs each scheduled pod in
 * a `PodSandbox`, reports its readiness, crash loops and exit code, and calls its preStop hook.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../../src/base/assert.ts'
import type { CommandResult } from '../../harness/live-cluster.ts'
import { NAMESPACE, callKubernetes, listObjects, watchObjects } from './kubernetes.ts'
import type { Claim, Container, Pod, Service } from './kubernetes.ts'
import { PodSandbox, type ContainerProcess } from './pod-sandbox.ts'

export const STORAGE_CLASS = 'folder'
const POLL_INTERVAL_MS = 200
const UNREADY_PROBE_INTERVAL_MS = 500
/** The kubelet's first delay before it restarts a container. */
const RESTART_BACKOFF_MS = 10_000

export class Kubelet {
  /** The output of all containers that have exited, for the report of a failure. */
  readonly logs: string[] = []
  private readonly workers = new Map<string, PodWorker>()
  private hasChanged = false

  /** The pods that are running. */
  get pods(): readonly PodWorker[] {
    return [...this.workers.values()].filter(({ isFinished }) => !isFinished)
  }

  getPod(name: string): PodWorker {
    const worker = this.pods.find(({ pod }) => pod.metadata.name === name)
    return assertDefined(worker, `running pod ${name}`)
  }

  async run(): Promise<never> {
    for (const kind of ['pods', 'services', 'persistentvolumeclaims'])
      watchObjects(`${NAMESPACE}/${kind}`, () => (this.hasChanged = true))
    for (;;) {
      if (this.hasChanged) await this.reconcile()
      await sleep(POLL_INTERVAL_MS)
    }
  }

  private async reconcile(): Promise<void> {
    this.hasChanged = false
    const pods = await listObjects<Pod>(`${NAMESPACE}/pods`)
    if (pods.some(({ spec }) => spec.nodeName === undefined)) await provisionVolumes('default')
    const services = await listObjects<Service>(`${NAMESPACE}/services`)
    const added = pods
      .filter(({ spec, metadata }) => spec.nodeName && !this.workers.has(metadata.uid))
      .map((pod) => this.addWorker(pod))
    for (const { metadata } of pods)
      if (metadata.deletionTimestamp !== undefined)
        this.workers.get(metadata.uid)?.terminate(metadata.deletionGracePeriodSeconds ?? 0)
    const hosts = new Map(services.map((each) => [each.metadata.name, this.listEndpoints(each)]))
    for (const { sandbox } of this.pods) sandbox.setHosts(hosts)
    for (const worker of added) void worker.run()
  }

  private addWorker(pod: Pod): PodWorker {
    const worker = new PodWorker(pod, new PodSandbox(pod, this.workers.size + 2), this.logs)
    this.workers.set(pod.metadata.uid, worker)
    return worker
  }

  private listEndpoints({ spec: { selector, publishNotReadyAddresses } }: Service): string[] {
    const isSelected = ({ metadata: { labels } }: Pod): boolean =>
      selector !== undefined && Object.entries(selector).every(([key, it]) => labels?.[key] === it)
    return this.pods
      .filter(({ pod, isServing }) => isSelected(pod) && (publishNotReadyAddresses ?? isServing))
      .map(({ sandbox }) => sandbox.address)
  }
}

/** Creates a volume for each unbound claim in the namespace. */
export async function provisionVolumes(namespace: string): Promise<void> {
  const claims = await listObjects<Claim>(`/api/v1/namespaces/${namespace}/persistentvolumeclaims`)
  for (const { metadata, spec } of claims)
    if (spec.volumeName === undefined)
      await callKubernetes('POST', '/api/v1/persistentvolumes', {
        metadata: { name: metadata.uid },
        spec: {
          storageClassName: STORAGE_CLASS,
          capacity: spec.resources.requests,
          accessModes: ['ReadWriteOnce'],
          claimRef: { namespace, name: metadata.name, uid: metadata.uid },
          hostPath: { path: '/unused' },
        },
      })
}

/** Takes one pod from its start to its deletion. */
class PodWorker {
  readonly pod: Pod
  readonly sandbox: PodSandbox
  isFinished = false
  private readonly logs: string[]
  private readonly container: Container
  private readonly deletion = new AbortController()
  private main: ContainerProcess | undefined
  private isReady = false
  private isLost = false

  constructor(pod: Pod, sandbox: PodSandbox, logs: string[]) {
    this.pod = pod
    this.sandbox = sandbox
    this.logs = logs
    this.container = pod.spec.containers[0]
  }

  get isServing(): boolean {
    return this.isReady && !this.deletion.signal.aborted
  }

  async run(): Promise<void> {
    const { signal } = this.deletion
    const deleted = new Promise((resolve) => signal.addEventListener('abort', resolve))
    const exitCode = await this.runContainers(deleted)
    this.isFinished = true
    this.sandbox.disconnect()
    await this.reportContainer(exitCode === 0 ? 'Succeeded' : 'Failed', {
      terminated: { exitCode },
    })
    await deleted
    const { uid, name: podName } = this.pod.metadata
    const options = { gracePeriodSeconds: 0, preconditions: { uid } }
    await callKubernetes('DELETE', `${NAMESPACE}/pods/${podName}`, options)
  }

  /** Runs a command in the main container, like `kubectl exec`. */
  exec(command: readonly string[]): Promise<CommandResult> {
    return this.sandbox.start(this.container, command).exit
  }

  /** Ends the main container at once and for good. The pod stays in `CrashLoopBackOff`. */
  async kill(): Promise<void> {
    this.isLost = true
    this.main?.kill('SIGKILL')
    await this.main?.exit
  }

  terminate(graceSeconds: number): void {
    if (this.deletion.signal.aborted) return
    this.deletion.abort()
    const { main, container } = this
    if (main === undefined) return
    const command = container.lifecycle?.preStop.exec.command ?? ['true']
    const preStop = this.sandbox.start(container, command)
    const deadline = setTimeout(() => main.kill('SIGKILL'), graceSeconds * 1000)
    void this.waitAndLog('preStop', preStop).then(() => main.kill('SIGTERM'))
    void main.exit.then(() => {
      clearTimeout(deadline)
      return preStop.kill('SIGKILL')
    })
  }

  /** @returns the last exit code of the main container */
  private async runContainers(deleted: Promise<unknown>): Promise<number> {
    await this.sandbox.prepare()
    for (const container of this.pod.spec.initContainers ?? []) {
      const exitCode = await this.waitAndLog(container.name, this.sandbox.start(container))
      if (exitCode !== 0) throw new Error(`an init container failed: ${this.logs.at(-1)}`)
    }
    let exitCode = 0
    while (!this.isTerminating()) {
      this.main = this.sandbox.start(this.container)
      const exit = this.waitAndLog(this.container.name, this.main).finally(
        () => (this.main = undefined),
      )
      await this.reportContainer('Running', { running: {} })
      await this.probeUntilExit(exit)
      exitCode = await exit
      if (this.pod.spec.restartPolicy === 'Never' || this.isTerminating()) break
      await this.reportContainer('Running', { waiting: { reason: 'CrashLoopBackOff' } })
      await Promise.race([sleep(RESTART_BACKOFF_MS), deleted])
      if (this.isLost) await deleted
    }
    return exitCode
  }

  /** Follows the pod's readiness probe, but probes an unready pod more often, to save time. */
  private async probeUntilExit(exit: Promise<unknown>): Promise<void> {
    const { readinessProbe, ports = [] } = this.container
    if (readinessProbe === undefined) return
    const { httpGet, periodSeconds, timeoutSeconds, failureThreshold } = readinessProbe
    const port = ports.find(({ name }) => name === httpGet.port)?.containerPort
    const url = `http://${this.sandbox.address}:${port}${httpGet.path}`
    let failures = 0
    while (this.main !== undefined) {
      const hasPassed = await fetch(url, { signal: AbortSignal.timeout(timeoutSeconds * 1000) })
        .then(async (response) => (await response.text(), response.ok))
        .catch(() => false)
      failures = hasPassed ? 0 : failures + 1
      if (hasPassed || failures >= failureThreshold) await this.setReady(hasPassed)
      await Promise.race([
        sleep(this.isReady ? periodSeconds * 1000 : UNREADY_PROBE_INTERVAL_MS),
        exit,
      ])
    }
    await this.setReady(false)
  }

  private isTerminating(): boolean {
    return this.deletion.signal.aborted
  }

  private async setReady(isReady: boolean): Promise<void> {
    if (isReady === this.isReady) return
    this.isReady = isReady
    const lastTransitionTime = new Date().toISOString()
    const status = isReady ? 'True' : 'False'
    await this.updateStatus({ conditions: [{ type: 'Ready', status, lastTransitionTime }] })
  }

  private async reportContainer(phase: string, state: object): Promise<void> {
    const { name, image } = this.container
    const containerStatuses = [{ name, image, state }]
    await this.updateStatus({ phase, podIP: this.sandbox.address, containerStatuses })
  }

  private async updateStatus(status: object): Promise<void> {
    const { name, uid } = this.pod.metadata
    await callKubernetes('PATCH', `${NAMESPACE}/pods/${name}/status`, { metadata: { uid }, status })
  }

  private async waitAndLog(label: string, { exit }: ContainerProcess): Promise<number> {
    const { code, out, err } = await exit
    const lines = (out + err).split('\n').slice(-25).join('\n')
    this.logs.push(`== ${this.pod.metadata.name} ${label}: exit code ${code}\n${lines}`)
    return code ?? 137
  }
}
