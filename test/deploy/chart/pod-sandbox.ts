/**
 * Runs the containers of a pod as processes, with an IP address and mounts of their own. An image
 * is a built checkout. Security contexts, resource limits and liveness probes have no effect.
 */
import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { assertDefined } from '../../../src/base/assert.ts'
import { waitForExit, type CommandResult } from '../../harness/live-cluster.ts'
import { CA_CERTIFICATE, NAMESPACE, callKubernetes } from './kubernetes.ts'
import type { Claim, Container, Pod, Volume } from './kubernetes.ts'

/** The test mounts a private file system on /run. */
export const ROOT = '/run/chart'
/** The API server's certificate is valid for this address. */
const GATEWAY = '10.200.0.1'
const ENTRYPOINT = ['murmur']

export interface ContainerProcess {
  readonly exit: Promise<CommandResult>
  /** Signals the process and its children, unless it has exited. */
  kill(signal: NodeJS.Signals): void
}

function runShell(script: string, ...args: readonly string[]): void {
  execFileSync('sh', ['-ec', script, 'sh', ...args])
}

/** The group may be gone: Node reaps all exited children before it reports the first exit. */
function signalGroup(id: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-id, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

export function createPodNetwork(): void {
  runShell(`mkdir -p ${ROOT} /run/secrets; ip link add pods type bridge
    ip address add ${GATEWAY}/24 dev pods; ip link set pods up`)
}

/** Puts a built checkout and Node under `ROOT`, since a container hides /opt and /var/lib. */
export function loadImage(image: string, checkout: string): void {
  runShell(
    `mkdir -p "$1/bin"; cd "$1"; cp "$2/package.json" .; touch bin/node; mount --bind "$3" bin/node
    for each in deploy dist node_modules; do mkdir $each; mount --bind "$2/$each" $each; done
    ln -s ../dist/murmur.js bin/murmur`,
    getImagePath(image),
    checkout,
    process.execPath,
  )
}

function getImagePath(image: string): string {
  return join(ROOT, 'images', image.replaceAll(/\W/g, '-'))
}

export class PodSandbox {
  readonly address: string
  private readonly pod: Pod
  private readonly namespace: string
  private readonly folder: string
  private configMaps = new Map<string, Readonly<Record<string, string>>>()
  private readonly volumePaths = new Map<string, string>()

  /** @param number a new one for each pod, so that a recreated pod has a new address */
  constructor(pod: Pod, number: number) {
    this.pod = pod
    this.address = `10.200.0.${number}`
    this.namespace = `pod${number}`
    this.folder = join(ROOT, this.namespace)
    runShell(
      `ip netns add $1; ip link add $1 type veth peer name eth0 netns $1; ip link set $1 master pods up
      ip -n $1 address add $2/24 dev eth0; ip -n $1 link set eth0 up; ip -n $1 link set lo up`,
      this.namespace,
      this.address,
    )
    this.writeFiles('etc', { 'nsswitch.conf': 'hosts: files\n', 'host.conf': 'multi on\n' })
    mkdirSync(join(this.folder, 'opt'))
    symlinkSync(getImagePath(pod.spec.containers[0].image), join(this.folder, 'opt/murmur'))
  }

  /** Fetches the contents of the volumes, and the ConfigMaps that variables refer to. */
  async prepare(): Promise<void> {
    for (const volume of this.pod.spec.volumes ?? [])
      this.volumePaths.set(volume.name, await this.provideVolume(volume))
    for (const { valueFrom } of this.pod.spec.containers[0].env ?? []) {
      const name = valueFrom?.configMapKeyRef?.name
      if (name !== undefined) this.configMaps.set(name, await fetchData(`configmaps/${name}`))
    }
  }

  /** Stands in for DNS and kube-proxy: a Service's name resolves to the addresses of its pods. */
  setHosts(services: ReadonlyMap<string, readonly string[]>): void {
    const hosts = new Map(services).set('localhost', ['127.0.0.1'])
    for (const { ip, hostnames } of this.pod.spec.hostAliases ?? [])
      for (const name of hostnames) hosts.set(name, [ip])
    const lines = [...hosts].flatMap(([name, addresses]) =>
      addresses.map((ip) => `${ip} ${name}\n`),
    )
    const folder = this.writeFiles('etc', { 'hosts.new': lines.join('') })
    renameSync(join(folder, 'hosts.new'), join(folder, 'hosts'))
  }

  /** @param command by default, the container's own */
  start(container: Container, command?: readonly string[]): ContainerProcess {
    const env = this.resolveEnvironment(container)
    const { args = [], volumeMounts = [] } = container
    const argv =
      command ?? [...(container.command ?? ENTRYPOINT), ...args].map((it) => expand(it, env))
    const mounts = volumeMounts.map(({ name, mountPath, subPath }) => {
      const source = join(assertDefined(this.volumePaths.get(name), name), subPath ?? '')
      const create = subPath === undefined ? 'mkdir -p' : `mkdir -p ${dirname(mountPath)}; touch`
      return `${create} ${mountPath}; mount --bind ${source} ${mountPath}`
    })
    const script = [
      ...['/dev/shm', '/var/lib', '/run/secrets'].map((path) => `mount -t tmpfs tmpfs ${path}`),
      ...['/etc', '/opt'].map((path) => `mount --bind ${this.folder}${path} ${path}`),
      ...mounts,
      'exec "$@"',
    ].join('\n')
    const enter = [`--net=/run/netns/${this.namespace}`, 'unshare', '--mount', 'sh', '-ec', script]
    const child = spawn('nsenter', [...enter, 'sh', ...argv], { env, cwd: '/', detached: true })
    return {
      exit: waitForExit(child),
      kill(signal) {
        const isRunning = child.exitCode === null && child.signalCode === null
        if (isRunning && child.pid !== undefined) signalGroup(child.pid, signal)
      },
    }
  }

  disconnect(): void {
    runShell('ip link delete $1; ip netns delete $1', this.namespace)
  }

  private resolveEnvironment({ image, env: variables = [] }: Container): Record<string, string> {
    const fields = new Map([
      ['metadata.name', this.pod.metadata.name],
      ['status.podIP', this.address],
    ])
    const env: Record<string, string> = {
      PATH: `${getImagePath(image)}/bin:/usr/bin:/bin`,
      HOME: '/var/lib/murmur',
      KUBERNETES_SERVICE_HOST: GATEWAY,
      KUBERNETES_SERVICE_PORT: '6443',
    }
    for (const { name, value, valueFrom: { fieldRef, configMapKeyRef: key } = {} } of variables) {
      if (fieldRef) env[name] = assertDefined(fields.get(fieldRef.fieldPath), fieldRef.fieldPath)
      else if (key) env[name] = this.configMaps.get(key.name)?.[key.key] ?? ''
      else env[name] = expand(value ?? '', env)
    }
    return env
  }

  /** Returns the folder of a volume. */
  private async provideVolume(volume: Volume): Promise<string> {
    const { name, configMap, secret, persistentVolumeClaim } = volume
    if (configMap) return this.writeFiles(name, await fetchData(`configmaps/${configMap.name}`))
    if (secret)
      return this.writeFiles(name, await fetchData(`secrets/${secret.secretName}`), 'base64')
    if (persistentVolumeClaim) {
      const path = `${NAMESPACE}/persistentvolumeclaims/${persistentVolumeClaim.claimName}`
      const claim = assertDefined(await callKubernetes<Claim>('GET', path), path)
      const folder = join(ROOT, 'volumes', claim.metadata.uid)
      mkdirSync(folder, { recursive: true })
      return folder
    }
    // The only other volume is the one that the API server adds for the service account.
    const path = `${NAMESPACE}/serviceaccounts/${this.pod.spec.serviceAccountName}/token`
    const issued = await callKubernetes<{ status: { token: string } }>('POST', path, { spec: {} })
    const { token } = assertDefined(issued, path).status
    return this.writeFiles(name, { token, namespace: 'default', 'ca.crt': String(CA_CERTIFICATE) })
  }

  private writeFiles(
    name: string,
    files: Readonly<Record<string, string>>,
    encoding: BufferEncoding = 'utf8',
  ): string {
    const folder = join(this.folder, name)
    mkdirSync(folder, { recursive: true })
    for (const [file, content] of Object.entries(files))
      writeFileSync(join(folder, file), content, { encoding, mode: 0o600 })
    return folder
  }
}

/** Returns the entries of a ConfigMap or Secret. */
async function fetchData(path: string): Promise<Readonly<Record<string, string>>> {
  const url = `${NAMESPACE}/${path}`
  return (await callKubernetes<{ data: Record<string, string> }>('GET', url))?.data ?? {}
}

/** Expands `$(NAME)` and `$$` as Kubernetes does. */
function expand(text: string, env: Readonly<Record<string, string>>): string {
  return text.replaceAll(/\$\$|\$\((\w+)\)/g, (match, name?: string) =>
    name === undefined ? '$' : (env[name] ?? match),
  )
}
