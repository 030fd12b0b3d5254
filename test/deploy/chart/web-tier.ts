/**
 * Two application hosts with a web server each, beside the chart's pods. The first also runs HAProxy
 * with the configuration of docs/services.md, through which a client keeps sending requests.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../harness/until.ts'
import type { Container } from './kubernetes.ts'
import { PodSandbox, ROOT, type ContainerProcess } from './pod-sandbox.ts'

/** Above the numbers of the kubelet's pods. */
const FIRST_ADDRESS = 240
const REQUEST_PAUSE_MS = 100
const DNS_REFRESH_MS = 500
const JOIN_FILE = join(ROOT, 'join')
const DEFAULTS = 'defaults\n  mode http\n  timeout client 1m\n  timeout server 1m\n'
const AGENT = `murmur agent --join ${JOIN_FILE} --seeds orders:7946 --standby --ephemeral --service web:8080 --dns 127.0.0.1:8600`
const [, BALANCER = ''] =
  /```haproxy\n(.*?)```/s.exec(readFileSync('docs/services.md', 'utf8')) ?? []

class WebHost {
  readonly name: string
  readonly sandbox: PodSandbox
  private processes: readonly ContainerProcess[] = []

  constructor(index: number) {
    this.name = `web${index}`
    const pod = {
      metadata: { name: this.name, uid: this.name },
      spec: {
        restartPolicy: 'Never',
        serviceAccountName: '',
        containers: [this.describeContainer('current')] as const,
      },
    }
    this.sandbox = new PodSandbox(pod, FIRST_ADDRESS + index)
  }

  start(image: string): void {
    const response = `http-request return status 200 content-type text/plain string ${this.name}`
    this.processes = [
      this.sandbox.start(this.describeContainer(image), `${AGENT} --name ${this.name}`.split(' ')),
      this.startHaproxy('server', `frontend web\n  bind :8080\n  ${response}\n`),
    ]
  }

  /** The agent stops first, which drains its service. */
  async stop(): Promise<void> {
    for (const each of this.processes) await stopProcess(each)
  }

  startHaproxy(role: string, configuration: string): ContainerProcess {
    const file = join(ROOT, `${this.name}-${role}.cfg`)
    writeFileSync(file, DEFAULTS + configuration)
    const command = ['/usr/sbin/haproxy', '-W', '-db', '-f', file]
    return this.sandbox.start(this.describeContainer('current'), command)
  }

  private describeContainer(image: string): Container {
    return { name: this.name, image }
  }
}

async function stopProcess(each: ContainerProcess): Promise<void> {
  each.kill('SIGTERM')
  await each.exit
}

export class WebTier {
  /** The body of each response, or why there was none. */
  private readonly responses: string[] = []
  private readonly hosts = [new WebHost(0), new WebHost(1)] as const
  private readonly stack = new AsyncDisposableStack()

  /** @param listPods returns the addresses behind the release's headless Service */
  async start(image: string, joinToken: string, listPods: () => string[]): Promise<void> {
    const { hosts, stack } = this
    writeFileSync(JOIN_FILE, joinToken, { mode: 0o600 })
    const refreshDns = (): void => {
      for (const { sandbox } of hosts) sandbox.setHosts(new Map([['orders', listPods()]]))
    }
    refreshDns()
    stack.adopt(setInterval(refreshDns, DNS_REFRESH_MS), clearInterval)
    for (const host of hosts) stack.adopt(host, (it) => it.stop()).start(image)
    const frontend = 'frontend public\n  bind :80\n  default_backend web\n'
    stack.adopt(hosts[0].startHaproxy('balancer', frontend + BALANCER), stopProcess)
    for (const { name } of hosts) await until(async () => (await this.request()) === name, name)
    const end = new AbortController()
    const sending = this.sendRequests(end.signal)
    stack.defer(() => sending)
    stack.defer(() => end.abort())
  }

  /** Replaces one host at a time. */
  async renew(image: string): Promise<void> {
    for (const host of this.hosts) {
      await host.stop()
      const before = this.responses.length
      host.start(image)
      await until(() => this.responses.includes(host.name, before), `${host.name} to serve again`)
    }
  }

  /** Stops all, and returns the number of requests and their failures. */
  async finish(): Promise<{ requests: number; failures: readonly string[] }> {
    const { responses, hosts } = this
    await this.stack.disposeAsync()
    const failures = responses.filter((body) => hosts.every(({ name }) => name !== body))
    return { requests: responses.length, failures }
  }

  private async sendRequests(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      this.responses.push(await this.request())
      await sleep(REQUEST_PAUSE_MS)
    }
  }

  private request(): Promise<string> {
    const url = `http://${this.hosts[0].sandbox.address}`
    return fetch(url).then((response) => response.text(), String)
  }
}
