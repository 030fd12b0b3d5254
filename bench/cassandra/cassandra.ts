/**
 * Runs Cassandra nodes from their jars, and controls them through the JMX interface that nodetool
 * uses. Jolokia, an agent in each JVM, serves that interface as JSON.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, delimiter, resolve } from 'node:path'
import * as v from 'valibot'
import { assertDefined } from '../../src/base/assert.ts'
import type { Servers } from '../requests/comparison.ts'
import { getHost, REPLICATION_FACTOR, SEEDS } from './system.ts'
import type { MemberState, NodeName, System, View } from './system.ts'

/** The newest Java that Cassandra 5.0 supports. It does not start on Java 25. */
const JAVA_VERSION = 17
const JVM_FOLDER = '/usr/lib/jvm'
const HEAP = '512m'
const TOKENS_PER_NODE = 16
const JOLOKIA_PORT = 8778

/** The packages of the JDK whose internals Cassandra uses, by module. */
const OPENED_PACKAGES = {
  'java.base': [
    ...['java.io', 'java.math', 'java.net', 'java.nio', 'sun.nio.ch'],
    ...['java.lang', 'java.lang.module', 'java.lang.ref', 'java.lang.reflect'],
    ...['java.util', 'java.util.concurrent', 'java.util.concurrent.atomic'],
    ...['loader', 'math', 'misc', 'module', 'ref', 'reflect', 'util'].map(
      (name) => `jdk.internal.${name}`,
    ),
  ],
  'java.management': ['com.sun.jmx.remote.security'],
  'java.management.rmi': ['com.sun.jmx.remote.internal.rmi'],
  'java.rmi': ['sun.rmi.registry', 'sun.rmi.server'],
  'java.sql': ['java.sql'],
  'jdk.management': ['com.sun.management.internal'],
  'jdk.unsupported': ['sun.misc'],
}
const JVM_FLAGS = [
  ...Object.entries(OPENED_PACKAGES).flatMap(([module, names]) =>
    names.map((name) => `--add-opens=${module}/${name}=ALL-UNNAMED`),
  ),
  '-XX:+UseG1GC',
  '-Djdk.attach.allowAttachSelf=true',
  '-Dio.netty.tryReflectionSetAccessible=true',
  '-Djava.net.preferIPv4Stack=true',
  // The namespace has no DNS server.
  '-Djdk.net.hosts.file=hosts',
  `-Dlogback.configurationFile=${resolve(import.meta.dirname, 'logback.xml')}`,
]

const Hosts = v.array(v.string())
const StringMap = v.record(v.string(), v.string())
const JolokiaResponse = v.object({ value: v.optional(v.unknown()), error: v.optional(v.string()) })

export class Cassandra implements System {
  private readonly java = findJava()
  private readonly classPath: string
  private readonly client: string
  private readonly seedTokens: readonly string[]

  /** @param client the path of the Go client */
  constructor(classPath: string, client: string) {
    this.classPath = classPath
    this.client = client
    const nodes = Array.from({ length: 9 }, (_, i): NodeName => `n${i + 1}`)
    const hosts = nodes.map((node) => `${getHost(node)} ${node}\n`)
    writeFileSync('hosts', `127.0.0.1 localhost ${hostname()}\n${hosts.join('')}`)
    this.seedTokens = this.generateSeedTokens()
  }

  prepareNode(node: NodeName): [string, ...string[]] {
    const jolokia = `host=${getHost(node)},port=${JOLOKIA_PORT},executor=cached,discoveryEnabled=false`
    return [
      this.java,
      ...this.configure(node, this.seedTokens[SEEDS.indexOf(node)]),
      ...[`-Xms${HEAP}`, `-Xmx${HEAP}`, '-Dcassandra-foreground=yes'],
      `-javaagent:${this.findJar('jamm')}`,
      `-javaagent:${this.findJar('jolokia-agent-jvm')}=${jolokia}`,
      'org.apache.cassandra.service.CassandraDaemon',
    ]
  }

  async readVersion(): Promise<string> {
    return (await readAttributes('n1', { ReleaseVersion: v.string() })).ReleaseVersion
  }

  async readView(node: NodeName): Promise<View | undefined> {
    const status = await readAttributes(node, {
      NativeTransportRunning: v.boolean(),
      TokenToEndpointMap: StringMap,
      LiveNodes: Hosts,
      JoiningNodes: Hosts,
      LeavingNodes: Hosts,
    })
    if (!status.NativeTransportRunning) return undefined
    const getState = (host: string): MemberState => {
      if ([...status.JoiningNodes, ...status.LeavingNodes].includes(host)) return 'changing'
      return status.LiveNodes.includes(host) ? 'up' : 'down'
    }
    return new Map(Object.values(status.TokenToEndpointMap).map((host) => [host, getState(host)]))
  }

  createKeyspace(): Promise<void> {
    execFileSync(this.client, ['table', getHost('n1')])
    return Promise.resolve()
  }

  describeServers(getPid: (node: NodeName) => number): Servers {
    return { kind: 'cql', urls: SEEDS.map(getHost), pids: SEEDS.map(getPid) }
  }

  async decommission(node: NodeName): Promise<void> {
    await callJmx(node, { type: 'exec', operation: 'decommission(boolean)', arguments: [false] })
  }

  /**
   * Runs Cassandra's `generatetokens`. Seeds that allocate their own tokens must start one after
   * another, which takes far longer, or else they can choose the same tokens.
   */
  private generateSeedTokens(): string[] {
    const counts = ['-n', SEEDS.length, '-t', TOKENS_PER_NODE, '--rf', REPLICATION_FACTOR]
    const tool = ['org.apache.cassandra.tools.GenerateTokens', ...counts.map(String)]
    const output = execFileSync(this.java, [...this.configure('n1'), ...tool], { encoding: 'utf8' })
    // The tool has no other format than a list in brackets for each node.
    const lists = output.match(/(?<=^Node .*\[)[-\d, ]+(?=\]$)/gm) ?? []
    if (lists.length !== SEEDS.length) throw new Error(`generatetokens printed: ${output}`)
    return [...lists]
  }

  /** Writes a node's configuration, and returns the JVM flags that select it. */
  private configure(node: NodeName, tokens?: string): string[] {
    const folder = resolve(node, 'conf')
    const seeds = SEEDS.map(getHost).join()
    const configuration = {
      cluster_name: 'bench',
      // These two are as in the distribution's cassandra.yaml.
      num_tokens: TOKENS_PER_NODE,
      allocate_tokens_for_local_replication_factor: REPLICATION_FACTOR,
      initial_token: tokens,
      partitioner: 'org.apache.cassandra.dht.Murmur3Partitioner',
      endpoint_snitch: 'GossipingPropertyFileSnitch',
      listen_address: getHost(node),
      rpc_address: getHost(node),
      seed_provider: [
        { class_name: 'org.apache.cassandra.locator.SimpleSeedProvider', parameters: [{ seeds }] },
      ],
      commitlog_sync: 'periodic',
      commitlog_sync_period: '10000ms',
    }
    mkdirSync(resolve(folder, 'triggers'), { recursive: true })
    // JSON is valid YAML.
    writeFileSync(resolve(folder, 'cassandra.yaml'), JSON.stringify(configuration, null, 2))
    writeFileSync(resolve(folder, 'cassandra-rackdc.properties'), 'dc=dc1\nrack=rack1\n')
    const classPath = [folder, this.classPath].join(delimiter)
    return [...JVM_FLAGS, `-Dcassandra.storagedir=${resolve(node)}`, '-cp', classPath]
  }

  private findJar(name: string): string {
    const jars = this.classPath.split(delimiter)
    return assertDefined(
      jars.find((jar) => basename(jar).startsWith(`${name}-`)),
      `jar of ${name}`,
    )
  }
}

/** Returns the `java` of the supported version, from JAVA_HOME or the distribution's packages. */
function findJava(): string {
  const packaged = existsSync(JVM_FOLDER) ? readdirSync(JVM_FOLDER) : []
  const home = [process.env['JAVA_HOME'] ?? [], packaged.map((name) => resolve(JVM_FOLDER, name))]
    .flat()
    .find(isSupportedJava)
  if (home === undefined)
    throw new Error(`Cassandra needs Java ${JAVA_VERSION}. Install it, or set JAVA_HOME to it.`)
  return resolve(home, 'bin/java')
}

function isSupportedJava(home: string): boolean {
  const file = resolve(home, 'release')
  return existsSync(file) && readFileSync(file, 'utf8').includes(`JAVA_VERSION="${JAVA_VERSION}`)
}

async function readAttributes<T extends v.ObjectEntries>(node: NodeName, schemas: T) {
  const value = await callJmx(node, { type: 'read', attribute: Object.keys(schemas) })
  return v.parse(v.object(schemas), value)
}

async function callJmx(node: NodeName, request: object): Promise<unknown> {
  const body = JSON.stringify({ mbean: 'org.apache.cassandra.db:type=StorageService', ...request })
  const url = `http://${getHost(node)}:${JOLOKIA_PORT}/jolokia/?includeStackTrace=false`
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body })
  const { value, error } = v.parse(JolokiaResponse, await response.json())
  if (error !== undefined) throw new Error(`${node}: ${error}`)
  return value
}
