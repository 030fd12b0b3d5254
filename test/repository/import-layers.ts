/**
 * Import layering rules. A file may import from its own layer or a lower one, and imports must not
 * form a cycle. Type-only imports count too.
 */
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join, posix } from 'node:path'
import * as v from 'valibot'

const CORE_LAYERS = [
  ...['src/base', 'src/gossip', 'src/ring', 'src/cluster'],
  ...['src/locks', 'src/reports', 'src/stops', 'src/operations', 'src/node'],
]
const AGENT_LAYERS = [...CORE_LAYERS, 'src/client', 'src/agent']

/**
 * The cluster modules that the core of the key-value store may import: ring records, replica
 * placement and gossiped metadata. The consensus code is excluded.
 */
const clusterModulesForStore: readonly string[] = [
  'src/cluster/record',
  ...['affected-ranges', 'layout', 'replica-plan', 'refill'].map(
    (file) => `src/cluster/plan/${file}.ts`,
  ),
  ...['node/node', 'cluster/ring-event', 'locks/lock'].map((file) => `src/${file}.ts`),
  ...['build', 'caught-up', 'streaming'].map(
    (kind) => `src/cluster/changes/wire/${kind}-metadata.ts`,
  ),
  ...[
    'finding',
    'metadata/missed-writes-metadata',
    'repair-progress',
    'metadata/repair-metadata',
    'replica-state',
  ].map((file) => `src/reports/${file}.ts`),
]

/**
 * CLI output modules, shared with the simulation and replay commands so that their output is
 * consistent.
 */
const cliOutputModules: readonly string[] = [
  ...['src/cli/layout', 'src/cli/terminal'],
  ...['agent-command', 'command-context', 'failure', 'text-files'].map(
    (file) => `src/cli/${file}.ts`,
  ),
]

/**
 * What each layer may import besides itself. A listed subdirectory is a layer of its own. No layer
 * of the kernel lists a feature.
 */
const allowedImportsByLayer: Readonly<Record<string, readonly string[]>> = {
  'src/base': [],
  'src/gossip': ['src/base'],
  'src/ring': ['src/base'],
  'src/cluster': ['src/base', 'src/gossip', 'src/ring'],
  // The ring record names the lock voters. The locks know nothing of how it is agreed.
  'src/locks': [
    ...['src/base', 'src/gossip', 'src/cluster/record'],
    ...['lock-durations', 'plan/lock-voter-reports'].map((file) => `src/cluster/${file}.ts`),
  ],
  'src/reports': ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/locks'],
  'src/stops': ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/reports'],
  'src/operations': ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/reports'],
  'src/node': ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/locks', 'src/reports'],
  'src/client': ['src/base'],
  'src/store': ['src/base', 'src/ring', 'src/client'],
  'src/agent': [...CORE_LAYERS, 'src/client'],
  'src/membership': [...CORE_LAYERS, 'src/agent'],
  // The CLI starts the composed agent, and asks one module for the commands of all features.
  'src/cli': [...AGENT_LAYERS, 'simulations', 'src/compose', 'src/features/commands.ts'],
  'src/features': [
    ...[...AGENT_LAYERS, 'src/membership', 'src/features', 'src/cli', 'simulations'],
    // The contract shares its sizes and the names of its result files with the store library.
    ...['src/store/size-limits.ts', 'src/store/builder-checks.ts'],
  ],
  // Code that several features share imports none of them.
  'src/features/common': [...AGENT_LAYERS, 'src/cli'],
  'src/features/kv/core': [
    ...['src/base', 'src/gossip/identity.ts', 'src/ring', 'src/features/common/core/rpc'],
    ...clusterModulesForStore,
  ],
  // The dashboard shares response types and formatting with the CLI. Code that needs Node does not
  // compile there.
  'src/features/dashboard/page': [
    'src/base',
    'src/client',
    'src/cli/layout',
    'src/features/common/cli',
  ],
  'src/compose': [...AGENT_LAYERS, 'src/features'],
  simulations: [
    ...[...CORE_LAYERS, 'src/features/kv/core', 'src/features/common/core'],
    ...['member-machine', 'member-list'].map((file) => `src/membership/${file}.ts`),
    'simulations/swarm/transcript.ts',
  ],
  // A transcript decodes the messages of all swarms, including those of the simulated stores.
  'simulations/swarm/transcript.ts': [
    ...CORE_LAYERS,
    'simulations/engine',
    'simulations/swarm/ring',
  ],
  // The ring swarm runs agents with the key-value store or the store library, and follows the
  // doctor's advice.
  'simulations/swarm/ring': [
    ...CORE_LAYERS,
    'simulations',
    'src/agent',
    'src/features/kv/core',
    'src/client',
    'src/store',
    ...[
      'checksummed-storage',
      'data-plane-platform',
      'external/external-data-plane',
      'node-platform',
      'rows-data-plane',
      'lost-rows',
      'external/store-connection',
      'external/store-tasks',
    ].map((file) => `src/features/kv/agent/${file}.ts`),
    ...['doctor', 'locks', 'channels', 'sharding', 'common'].map((name) => `src/features/${name}`),
  ],
  // The nights run the history's recorder and merge.
  'simulations/swarm/history': [...CORE_LAYERS, 'simulations', 'src/features/history/core'],
  // A life runs the cluster of the ring swarm, and reads the logs of its agents.
  'simulations/swarm/life': [...CORE_LAYERS, 'simulations', 'src/agent/events'],
  'simulations/command': [
    ...[...CORE_LAYERS, 'src/features/kv/core', 'src/features/common/core', 'src/client'],
    ...['system/entropy', 'system/release', 'configuration/bounded-yaml'].map(
      (file) => `src/agent/${file}.ts`,
    ),
    ...['simulations', ...cliOutputModules, 'src/features/common/cli/file-lock.ts'],
    'src/features/kv/cli/rows/csv.ts',
    // `simulate cluster` asks an agent.
    ...['src/cli/query-options.ts', 'src/cli/queries/cluster-survey.ts'],
    'src/cli/queries/fetch-history.ts',
  ],
  'simulations/replay': [...AGENT_LAYERS, 'src/features/recording', ...cliOutputModules],
}

/** The sublayers of each layer, lowest first. Each may import only those listed before it. */
const sublayers: Readonly<Record<string, readonly string[]>> = {
  'src/gossip': ['wire', 'table', 'dissemination', 'probes', 'membership', 'detector', 'dispatch'],
  'src/cluster': ['record', 'plan', 'changes'],
  'src/cluster/changes': [
    ...['wire', 'state', 'streaming', 'paxos', 'stale-disks', 'preview'],
    ...['requests', 'rules', 'proposals', 'recovery'],
  ],
  'src/features/kv/core': ['store', 'requests', 'streaming', 'repair', 'contract'],
  'src/agent': [
    ...['system', 'events', 'keys', 'configuration', 'disk', 'net', 'health'],
    ...['joining', 'operator', 'api', 'process', 'runtime'],
  ],
  'src/cli': ['terminal', 'client', 'layout', 'queries', 'changes'],
  simulations: ['engine', 'protocols', 'checkers', 'scenarios', 'lessons', 'swarm', 'command'],
}

/**
 * `system` is a Node built-in, `development` a devDependency, and `types` a type-only import of a
 * devDependency.
 */
type ImportKind = 'file' | 'package' | 'development' | 'types' | 'system' | 'unresolved'

export interface Import {
  readonly from: string
  /** A path relative to the project root, or a package name. */
  readonly to: string
  readonly kind: ImportKind
}

interface Rule {
  readonly name: string
  readonly isViolatedBy: (each: Import) => boolean
}

const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => path === folder || path.startsWith(`${folder}/`))
const findLayer = (path: string): string | undefined =>
  Object.keys(allowedImportsByLayer)
    .filter((folder) => isWithin(path, [folder]))
    .sort((a, b) => b.length - a.length)[0]
/** Whether the file belongs to a deterministic state machine, which does no I/O. */
const isCore = (path: string): boolean =>
  isWithin(path, CORE_LAYERS) || /^src[/]features[/][^/]+[/]core[/]/.test(path)
/** Whether the file is only ever bundled, into the CLI or the dashboard page. */
const isBundledOnly = (path: string): boolean =>
  /^src[/](cli[/]|features[/]([^/]+[/](cli|page)[/]|commands[.]ts$))/.test(path)
const isPublicEntryPoint = (path: string): boolean =>
  /^src[/]((client[/])?index[.]ts$|entry[/])/.test(path)

const rules: readonly Rule[] = [
  ...Object.entries(allowedImportsByLayer).map(([layer, allowed]): Rule => ({
    name: `layer ${layer}`,
    isViolatedBy: ({ from, to, kind }) =>
      kind === 'file' &&
      findLayer(from) === layer &&
      findLayer(to) !== layer &&
      !isWithin(to, allowed),
  })),
  ...Object.entries(sublayers).flatMap(([layer, order]) =>
    order.map((sublayer, i): Rule => {
      const above = order.slice(i + 1).map((each) => `${layer}/${each}`)
      return {
        name: `sublayer ${layer}/${sublayer}`,
        isViolatedBy: ({ from, to }) =>
          isWithin(from, [`${layer}/${sublayer}`]) && isWithin(to, above),
      }
    }),
  ),
  {
    name: 'feature code for the agent imports no CLI code',
    isViolatedBy: ({ from, to }) =>
      isWithin(from, ['src/features']) &&
      !isBundledOnly(from) &&
      (isBundledOnly(to) || isWithin(to, ['simulations'])),
  },
  {
    name: 'the core imports no Node built-in',
    isViolatedBy: ({ from, kind }) => isCore(from) && kind === 'system',
  },
  {
    name: 'the core imports no package but @noble/hashes',
    isViolatedBy: ({ from, to, kind }) =>
      isCore(from) && /package|development|types/.test(kind) && to !== '@noble/hashes',
  },
  {
    name: 'the library imports no development package',
    isViolatedBy: ({ from, kind }) =>
      kind === 'development' && isWithin(from, ['src']) && !isBundledOnly(from),
  },
  {
    // Entry points are for external users. Internal code imports the declaring file directly.
    name: 'internal code imports no public entry point',
    isViolatedBy: ({ from, to }) =>
      isWithin(from, ['src', 'simulations']) && !isPublicEntryPoint(from) && isPublicEntryPoint(to),
  },
  {
    name: 'examples import only public entry points',
    isViolatedBy: ({ from, to }) =>
      isWithin(from, ['examples']) &&
      isWithin(to, ['src', 'simulations', 'test', 'bench']) &&
      !isPublicEntryPoint(to),
  },
  { name: 'every import resolves', isViolatedBy: ({ kind }) => kind === 'unresolved' },
]

/** Matches static imports and re-exports at the start of a line, and dynamic imports anywhere. */
const IMPORTS = /^(?:import|export)\s(?:[^'"]*?\sfrom\s)?'([^'\n]+)'|\bimport\('([^'\n]+)'\)/gm

/** Collects every import under src, simulations, examples and bench. */
export function collectImports(root: string): Import[] {
  const manifest = v.parse(
    v.object({ name: v.string(), devDependencies: v.record(v.string(), v.string()) }),
    JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')),
  )
  const classifyPackage = (name: string, typesOnly: boolean): ImportKind => {
    if (name === manifest.name) return 'package'
    if (!existsSync(join(root, 'node_modules', name))) return 'unresolved'
    if (!(name in manifest.devDependencies)) return 'package'
    return typesOnly ? 'types' : 'development'
  }
  return listSourceFiles(root).flatMap((from) => {
    const text = readFileSync(join(root, from), 'utf8')
    return [...text.matchAll(IMPORTS)].map(([statement, staticName, dynamicName]): Import => {
      const name = staticName ?? dynamicName ?? ''
      if (isBuiltin(name)) return { from, to: name, kind: 'system' }
      if (!name.startsWith('.')) {
        const to = name.split('/', name.startsWith('@') ? 2 : 1).join('/')
        return { from, to, kind: classifyPackage(to, /^\w+ type\b/.test(statement)) }
      }
      const path = posix.join(posix.dirname(from), name)
      const to = resolveSourceFile(root, path)
      return { from, to: to ?? path, kind: to === undefined ? 'unresolved' : 'file' }
    })
  })
}

function listSourceFiles(root: string): string[] {
  return ['src', 'simulations', 'examples', 'bench']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) =>
        posix.join(folder, name.replaceAll('\\', '/')),
      ),
    )
    .filter((path) => /[.][cm]?[jt]sx?$/.test(path))
    .sort()
}

/** Returns an imported path if it names a file. */
function resolveSourceFile(root: string, path: string): string | undefined {
  return statSync(join(root, path), { throwIfNoEntry: false })?.isFile() ? path : undefined
}

/** Formats each violation as `rule: file -> import`. */
export function findLayerViolations(imports: readonly Import[]): string[] {
  return [
    ...imports.flatMap((each) =>
      rules
        .filter(({ isViolatedBy }) => isViolatedBy(each))
        .map(({ name }) => `${name}: ${each.from} -> ${each.to}`),
    ),
    ...findImportCycles(imports).map((cycle) => `import cycle: ${cycle.join(' -> ')}`),
  ]
}

/** Reports each import cycle once. To fix a cycle, merge the files or extract the shared code. */
function findImportCycles(imports: readonly Import[]): string[][] {
  const importsByFile = new Map<string, string[]>()
  for (const { from, to } of imports)
    importsByFile.set(from, [...(importsByFile.get(from) ?? []), to])
  const visited = new Set<string>()
  const cycles: string[][] = []
  const visit = (path: string, stack: readonly string[]): void => {
    const index = stack.indexOf(path)
    if (index >= 0) cycles.push([...stack.slice(index), path])
    if (index >= 0 || visited.has(path)) return
    for (const to of importsByFile.get(path) ?? []) visit(to, [...stack, path])
    visited.add(path)
  }
  for (const path of importsByFile.keys()) visit(path, [])
  return cycles
}

const EXPORTED_TYPE = /^export (?:abstract )?(?:interface|type|class|enum) (\w+)/gm

/**
 * Finds type names exported by more than one file, which make searches ambiguous. Examples and
 * benchmarks are exempt, as are lessons, which reuse production names for simplified versions.
 */
export function findDuplicateTypeNames(root: string): string[] {
  const files = new Map<string, string[]>()
  for (const path of listSourceFiles(root).filter(
    (each) => !isWithin(each, ['examples', 'bench', 'simulations/lessons']),
  ))
    for (const [, name = ''] of readFileSync(join(root, path), 'utf8').matchAll(EXPORTED_TYPE))
      files.set(name, [...(files.get(name) ?? []), path])
  return [...files]
    .filter(([, paths]) => paths.length > 1)
    .map(([name, paths]) => `${name}: ${paths.join(', ')}`)
}
