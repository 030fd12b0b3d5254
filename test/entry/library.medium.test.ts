/** Type-checks sample programs against the built library, as a user's compiler would. */
import { beforeAll, describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import ts from 'typescript'
import { ensureBuilt } from '../harness/built.ts'
import { DECLARATION_FILES } from '../examples/entry-points.ts'

/** Sample programs, each with its expected compiler error, or undefined if it must compile. */
const PROGRAMS: Readonly<
  Record<string, readonly [text: string, expectedError: RegExp | undefined]>
> = {
  'settings with their own types': [
    `configurationOf({ name: 'a', seeds: ['b:1'], tokens: 8, kv: true, profile: 'wan' })`,
    undefined,
  ],
  'settings as text': [
    `configurationOf({ seeds: 'b:1,c:1', tokens: '8', kv: 'true', probePeriod: '500' })`,
    undefined,
  ],
  'settings from the environment': [
    `declare const env: Record<string, string | undefined>
     configurationOf({ name: env['NAME'], tokens: env['TOKENS'], profile: env['PROFILE'] ?? 'lan' })`,
    undefined,
  ],
  'settings that are known only at run time': [
    `declare const given: Readonly<Record<string, unknown>>
     configurationOf(given)
     configurationOf({ ...given, api: 'off' })
     configurationOf(JSON.parse('{}'))`,
    undefined,
  ],
  'a mistyped setting': [`configurationOf({ sede: ['b:1'] })`, /'sede' does not exist/],
  'a mistyped setting beside others': [
    `declare const text: string
     configurationOf({ name: text, profile: text, dataDirr: './data' })`,
    /'dataDirr' does not exist/,
  ],
  'a mistyped choice': [`configurationOf({ profile: 'lna' })`, /'"lna"' is not assignable/],
  'text that is no number': [`configurationOf({ tokens: 'many' })`, /'"many"' is not assignable/],
  'text that is no number, under a standard name': [
    `configurationOf({ streamThroughput: 'fast' })`,
    /'"fast"' is not assignable/,
  ],
  'a value of the wrong kind': [`configurationOf({ seeds: 7946 })`, /is not assignable/],
  'plain settings for runAgent': [
    `declare const env: Record<string, string | undefined>
     declare const parsed: Readonly<Record<string, unknown>>
     export const agents = [
       runAgent({ expect: 1, probePeriod: 500 }, { signals: false }),
       runAgent({ tokens: env['TOKENS'], profile: env['PROFILE'] ?? 'lan' }),
       runAgent(parsed),
     ]`,
    undefined,
  ],
  'a mistyped setting for runAgent': [`runAgent({ sede: ['b:1'] })`, /'sede' does not exist/],
  'a mistyped choice for runAgent': [`runAgent({ profile: 'lna' })`, /'"lna"' is not assignable/],
  'an event and its details': [
    `declare const agent: Agent
     agent.on('member.down', ({ node, details }) => {
       const phi: number | undefined = details.by[0]?.phi
       return [node, phi]
     })`,
    undefined,
  ],
  'events as a union': [
    `export function sizeOf(received: AgentEvent): number {
       return received.event === 'view.changed' ? received.details.size : 0
     }`,
    undefined,
  ],
  'a lock for a block, and a leadership': [
    `declare const agent: Agent
     export async function save(write: (token: number, signal: AbortSignal) => Promise<void>) {
       await using lock = await agent.lock('doc:17', { wait: 2000 })
       await write(lock.token, lock.signal)
     }
     export const leads = agent.lead('nightly', async ({ token, signal }) => {
       while (!signal.aborted) await Promise.resolve(token)
     })
     export const holder = (error: unknown): string | undefined =>
       error instanceof LockError && error.waiting ? error.holder?.name : undefined`,
    undefined,
  ],
  'options that may be undefined': [
    `declare const given: { signal?: AbortSignal; text?: string; millis?: number; log?: Log }
     const { signal, text, millis: wait, log } = given
     export async function run(): Promise<void> {
       const agent = await runAgent(configurationOf({ name: text }), { log, signals: undefined })
       await agent.lock('a', { signal, wait, note: text })
       const client = new Client({ agents: text, token: text, timeout: wait, fetch: undefined })
       await client.put('a', 'b', 'c', { level: undefined, timeout: wait, fence: undefined })
       await client.lock('a', { signal, wait, note: text })
       await client.locks({ after: text, prefix: text, holder: text })
       await client.status({ keyspace: text, replication: text })
       client.events({ signal, after: text, types: undefined })
       client.watch({ signal, from: wait })
       client.dataPlaneTasks({ signal, repair: undefined })
     }`,
    undefined,
  ],
  'a logger of the program': [
    `declare const first: import('winston').Logger
     declare const second: import('pino').Logger
     export const agents = [first, second].map((log) => runAgent(configurationOf({}), { log }))`,
    undefined,
  ],
  'an object that is not a logger': [
    `runAgent(configurationOf({}), { log: { info: 'text' } })`,
    /is not assignable/,
  ],
  'a mistyped option of a lock': [
    `declare const agent: Agent
     export const lock = agent.lock('a', { wiat: 0 })`,
    /'wiat' does not exist/,
  ],
  'a mistyped event': [
    `declare const agent: Agent
     agent.on('member.dwon', () => undefined)`,
    /member.dwon/,
  ],
  'a detail that the event does not have': [
    `declare const agent: Agent
     agent.on('view.changed', ({ details }) => { const text: string = details.size; return text })`,
    /'number' is not assignable to type 'string'/,
  ],
  "a program of release 0.4.0 that uses a ring member's address": [
    `import type { Address, Node } from '../dist/entry/core.js'
     declare const node: Node
     export const addresses: Address[] | undefined =
       node.record?.record.members.map(({ address }) => address)`,
    undefined,
  ],
  'a program that subscribes to all events': [
    `declare const agent: Agent
     const until = (name: string): Promise<EmittedEvent> => new Promise((resolve) => {
       const end = agent.subscribe((received) => {
         if (received.event !== name || received.details['size'] === 0) return
         end()
         resolve(received)
       })
     })
     agent.subscribe(({ event }) => event === 'an.event.of.mine')
     export const first = until('view.changed')`,
    undefined,
  ],
}

const IMPORTS =
  "import { configurationOf, LockError, runAgent } from '../dist/index.js'\n" +
  "import type { Agent, AgentEvent, EmittedEvent, Log } from '../dist/index.js'\n" +
  "import { Client } from '../dist/client/index.js'\n" +
  'export type Used = [typeof configurationOf, LockError, Agent, AgentEvent, EmittedEvent]\n'

/** Documentation pages whose first TypeScript example must compile. */
const PAGES = ['README.md', 'docs/clients.md', 'docs/library.md', 'docs/membership.md']

function readFirstExample(page: string): string {
  const text = /```ts\n(.*?)```/s.exec(readFileSync(page, 'utf8'))?.[1] ?? ''
  return text
    .replaceAll("'murmuration-cluster'", "'../dist/index.js'")
    .replaceAll("'murmuration-cluster/client'", "'../dist/client/index.js'")
    .replaceAll("'murmuration-cluster/gossip'", "'../dist/entry/gossip.js'")
}

const virtualPath = (name: string): string =>
  resolve('test', `planted ${name.replace('/', ' ')}.ts`)

describe("the library's type declarations", () => {
  let program: ts.Program

  beforeAll(async () => {
    await ensureBuilt()
    const texts = new Map(
      Object.entries(PROGRAMS).map(([name, [text]]) => [virtualPath(name), IMPORTS + text]),
    )
    for (const page of PAGES) texts.set(virtualPath(page), readFirstExample(page))
    const file = ts.readJsonConfigFile('tsconfig.json', (path) => ts.sys.readFile(path))
    const { options } = ts.parseJsonSourceFileConfigFileContent(file, ts.sys, process.cwd())
    const host = ts.createCompilerHost(options)
    const getSourceFile = host.getSourceFile.bind(host)
    const fileExists = host.fileExists.bind(host)
    host.fileExists = (path) => texts.has(path) || fileExists(path)
    host.getSourceFile = (path, languageVersion) => {
      const text = texts.get(path)
      return text === undefined
        ? getSourceFile(path, languageVersion)
        : ts.createSourceFile(path, text, languageVersion)
    }
    const compilerOptions = { ...options, noUnusedLocals: false }
    const entryPoints = DECLARATION_FILES.map((path) => resolve(path))
    program = ts.createProgram([...texts.keys(), ...entryPoints], compilerOptions, host)
  })

  const getTypeErrors = (name: string): string[] =>
    program
      .getSemanticDiagnostics(program.getSourceFile(virtualPath(name)))
      .map((each) => ts.flattenDiagnosticMessageText(each.messageText, '\n'))

  test.each(Object.entries(PROGRAMS))('%s', (name, [, expectedError]) => {
    if (expectedError === undefined) expect(getTypeErrors(name)).toEqual([])
    else expect(getTypeErrors(name)).toEqual([expect.stringMatching(expectedError)])
  })

  test.each(PAGES)('the first example in %s compiles', (page) => {
    expect(readFirstExample(page)).toContain('../dist/')
    expect(getTypeErrors(page)).toEqual([])
  })

  test('document every setting with its default', () => {
    const checker = program.getTypeChecker()
    const source = program.getSourceFile(resolve('dist/agent/configuration/agent-settings.d.ts'))
    const settingsType = source?.statements
      .filter((each) => ts.isTypeAliasDeclaration(each))
      .find(({ name }) => name.text === 'AgentSettings')
    const settings =
      settingsType === undefined ? [] : checker.getTypeAtLocation(settingsType.name).getProperties()
    const docs = settings.map((each) => [
      each.name,
      ts.displayPartsToString(each.getDocumentationComment(checker)),
    ])
    expect(docs.length).toBeGreaterThan(80)
    for (const each of docs)
      expect(each).toEqual([each[0], expect.stringMatching(/ Default: .+\.$/s)])
  })

  test.each(DECLARATION_FILES)('document every export of %s', (path) => {
    const checker = program.getTypeChecker()
    const index = program.getSourceFile(resolve(path))
    const module = index && checker.getSymbolAtLocation(index)
    const exported = module === undefined ? [] : checker.getExportsOfModule(module)
    const undocumented = exported.filter((each) => {
      const isAlias = (each.flags & ts.SymbolFlags.Alias) !== 0
      const target = isAlias ? checker.getAliasedSymbol(each) : each
      return target.getDocumentationComment(checker).length === 0
    })
    expect(exported.length).toBeGreaterThan(path === './dist/index.d.ts' ? 50 : 0)
    expect(undocumented.map(({ name }) => name)).toEqual([])
  })
})
