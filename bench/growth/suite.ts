/** What the tables of the benchmark consist of: suites, and their cases for each interface. */
import { createSocket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import * as dns from 'dns-packet'
import type { Client } from '../../src/client/client.ts'
import type { Agent } from '../../src/compose/agent.ts'
import { until } from '../../test/harness/until.ts'
import { API, type Sizes } from './application-requests.ts'
import type { Subject } from './subject.ts'

export const CONSUL = '127.0.0.1:8500'
export const DNS_PORT = 8600
const IDLE_MS = 2000

/** The lowest and the highest value from which the seed draws a size. */
type Span = readonly [number, number]

/** What the code of a case sees in the process of the agents. */
export interface Application<Limit extends string = string> {
  /** The first of `agents`. It has the API, DNS and the Consul-compatible API. */
  readonly agent: Agent
  readonly agents: readonly Agent[]
  readonly client: Client
  readonly sizes: Sizes<Limit>
  readonly startAgent: (settings: Readonly<Record<string, unknown>>) => Promise<Agent>
}

/** One call. `index` differs from call to call. */
export type Call = (index: number) => unknown

export interface Case<Limit extends string = string> {
  readonly name: string
  /** The limits to which its input or its result is proportional. */
  readonly job: readonly Limit[]
  /** Makes one call from the benchmark's process. */
  readonly call?: (subject: Subject, index: number, sizes: Sizes<Limit>) => Promise<unknown>
  /** Runs unmeasured in the process of the agents, and returns the call to make there unless `call` is set. */
  readonly prepare?: (application: Application<Limit>) => Call | Promise<Call>
  /** If set, the first call is measured, and there is no other. */
  readonly isSingle?: boolean
}

/** A setting in which cases run: once with all sizes small, and once with each size large. */
export interface Suite<Limit extends string = string> {
  readonly name: string
  /** Without `large`, a size stays small. */
  readonly limits: Readonly<Record<Limit, { readonly small: Span; readonly large?: Span }>>
  start(subject: Subject, sizes: Sizes<Limit>, seed: number): Promise<void>
  /** Runs unmeasured in the process of the agents, before all cases. */
  fill?(application: Application<Limit>): Promise<void>
  /** Runs unmeasured after `fill`. */
  finishStart?(subject: Subject): Promise<void>
  readonly cases: readonly Case<Limit>[]
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}

/** Makes a request, and reads the response. The product reports a negative verdict as 503. */
export async function request(host: string, route: string, body?: unknown): Promise<void> {
  const [method = '', path = ''] = route.split(' ')
  const headers = { 'content-type': 'application/json' }
  const content = body === undefined ? {} : { headers, body: JSON.stringify(body) }
  const response = await fetch(`http://${host}${path}`, { method, ...content })
  const bytes = Buffer.from(await response.arrayBuffer())
  const isVerdict = response.status === 503 && ['/readyz', '/v1/drain'].includes(path)
  if (!response.ok && !isVerdict) throw new Error(`${route}: ${response.status} ${String(bytes)}`)
}

export function single<Limit extends string>(each: Case<Limit>): Case<Limit> {
  return { ...each, isSingle: true }
}

/** Returns the builders of cases. Each takes the limits of the case's job as its last arguments. */
export function createCaseBuilders<Limit extends string>() {
  type Built = Case<Limit>
  const http =
    (host: string, prefix: string) =>
    (route: string | readonly [string, (index: number) => unknown], ...job: Limit[]): Built => {
      const [line, createBody] = typeof route === 'string' ? [route] : route
      return { name: prefix + line, job, call: (_, i) => request(host, line, createBody?.(i)) }
    }
  const inProcess =
    (prefix: string) =>
    (name: string, prepare: NonNullable<Built['prepare']>, ...job: Limit[]): Built => ({
      name: prefix + name,
      job,
      prepare,
    })
  return {
    http: http(API, ''),
    consul: http(CONSUL, 'Consul '),
    library: inProcess(''),
    client: inProcess('client.'),
    /** In the line, `{LIMIT}` stands for that size. */
    command: (line: string, ...job: Limit[]): Built => ({
      name: `murmur ${line}`,
      job,
      isSingle: true,
      call: (subject, _, sizes: Sizes) =>
        subject.runCommand(line.replace(/{(\w+)}/g, (__, limit: string) => String(sizes[limit]))),
    }),
    dns: (type: 'A' | 'SRV', name: string, ...job: Limit[]): Built => ({
      name: `DNS ${type} ${name}`,
      job,
      call: () => queryDns(type, name),
    }),
    /** A ring that has just started refuses a stop at once, without the costly confirmations. */
    drain: (): Built => ({
      ...http(API, '')('GET /v1/drain'),
      async prepare({ client }) {
        await until(async () => (await client.mayStop()).safe)
        return () => undefined
      },
    }),
    idle: (...job: Limit[]): Built => ({
      name: `idle for ${IDLE_MS / 1000} s`,
      job,
      isSingle: true,
      call: () => sleep(IDLE_MS),
    }),
  }
}

export async function queryDns(type: 'A' | 'SRV', name: string): Promise<void> {
  const socket = createSocket('udp4')
  const questions = [{ type, name: `${name}.murmur.internal` }]
  socket.send(dns.encode({ type: 'query', id: 1, questions }), DNS_PORT, '127.0.0.1')
  const reply = await new Promise<Buffer>((resolve) => socket.once('message', resolve))
  socket.close()
  if (!dns.decode(reply).answers?.length) throw new Error(`${name} has no ${type} record`)
}
