/**
 * Import layering rules. A file may import from its own layer or a lower one, and imports must not
 * form a cycle. Type-only imports count too.
 */
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join, posix } from 'node:path'
import * as v from 'valibot'

/**
 * The cluster modules that src/features/kv/core may import: ring records, replica placement and gossiped
 * metadata. The consensus code is excluded.
 */
const clusterModulesForRows: readonly string[] = [
  'src/cluster/record',
  ...['affected-ranges', 'layout', 'replica-plan', 'refill'].map(
    (file) => `src/cluster/plan/${file}.ts`,
  ),
  ...['node', 'ring-event', 'locks/lock', 'changes/streaming-metadata'].map(
    (file) => `src/cluster/${file}.ts`,
  ),
  ...[
    'caught-up-metadata',
    'finding',
    'missed-writes-metadata',
    'repair-progress',
    'repair-metadata',
  ].map((file) => `src/cluster/reports/${file}.ts`),
]

/**
 * The modules in subdirectories of src/features/kv/core that the rest of src/ may import. Files directly in
 * src/features/kv/core are always allowed. The simulator and tests are not restricted.
 */
const publicRowsModules: readonly string[] = [
  'src/features/kv/core/contract',
  ...['row-fence', 'versioned-store'].map((file) => `src/features/kv/core/store/${file}.ts`),
  ...['coordinator', 'key-value', 'missed-log', 'request'].map(
    (file) => `src/features/kv/core/requests/${file}.ts`,
  ),
  ...['streaming-journal', 'snapshots'].map((file) => `src/features/kv/core/streaming/${file}.ts`),
  ...['hints', 'repairer', 'repair-now', 'repair-service', 'external-store', 'store-replica'].map(
    (file) => `src/features/kv/core/repair/${file}.ts`,
  ),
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

/** What each layer may import besides itself. A listed subdirectory is a layer of its own. */
const allowedImportsByLayer: Readonly<Record<string, readonly string[]>> = {
  'src/base': [],
  'src/gossip': ['src/base'],
  'src/ring': ['src/base'],
  'src/cluster': ['src/base', 'src/gossip', 'src/ring'],
  'src/features/kv/core': [
    'src/base',
    'src/gossip/identity.ts',
    'src/ring',
    ...clusterModulesForRows,
  ],
  'src/client': ['src/base'],
  'src/agent': [
    'src/base',
    'src/gossip',
    'src/ring',
    'src/cluster',
    'src/features/kv/core',
    'src/client',
  ],
  simulations: ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/features/kv/core'],
  'simulations/laboratory': [
    ...['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/features/kv/core', 'src/client'],
    ...['system/entropy', 'system/release', 'configuration/bounded-yaml'].map(
      (file) => `src/agent/${file}.ts`,
    ),
    ...['simulations', ...cliOutputModules],
  ],
  'simulations/replay': [
    ...['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/features/kv/core', 'src/agent'],
    ...cliOutputModules,
  ],
  // The dashboard shares response types and formatting with the CLI. Code that needs Node does not
  // compile there.
  'src/features/dashboard/page': ['src/base', 'src/client', 'src/cli/layout'],
  'src/cli': [
    ...[
      'src/base',
      'src/gossip',
      'src/ring',
      'src/cluster',
      'src/features/kv/core',
      'src/client',
      'src/agent',
    ],
    'simulations',
  ],
}

/** The sublayers of each layer, lowest first. Each may import only those listed before it. */
const sublayers: Readonly<Record<string, readonly string[]>> = {
  'src/gossip': ['wire', 'table', 'dissemination', 'probes', 'membership', 'detector'],
  'src/cluster': ['record', 'plan', 'locks', 'changes', 'reports'],
  'src/features/kv/core': ['store', 'requests', 'copying', 'repair', 'contract'],
  'src/agent': [
    ...['system', 'events', 'keys', 'configuration', 'disk', 'net', 'health', 'services'],
    ...['recording', 'encryption', 'data', 'programs', 'locks', 'joining'],
    ...['dns', 'api', 'consul', 'process'],
  ],
  'src/cli': [
    ...['terminal', 'client', 'layout', 'key', 'local', 'access', 'plan', 'locks', 'queries'],
    ...['changes', 'kv', 'snapshot'],
  ],
}

/**
 * `system` is a Node built-in, `development` a devDependency, and `types` a type-only import of a
 * devDependency. `nowhere` is an unresolved import.
 */
type ImportKind = 'file' | 'package' | 'development' | 'types' | 'system' | 'nowhere'

export interface Import {
  readonly from: string
  /** A path relative to the project root, or a package name. */
  readonly to: string
  readonly kind: ImportKind
}

interface Rule {
  readonly name: string
  readonly breaks: (each: Import) => boolean
}

const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => path === folder || path.startsWith(`${folder}/`))
const findLayer = (path: string): string | undefined =>
  Object.keys(allowedImportsByLayer)
    .filter((folder) => isWithin(path, [folder]))
    .sort((a, b) => b.length - a.length)[0]
const isCore = (path: string): boolean =>
  isWithin(path, ['src/base', 'src/gossip', 'src/ring', 'src/cluster', 'src/features/kv/core'])
const isPublicEntryPoint = (path: string): boolean =>
  /^src[/](client[/])?(index|deprecated)[.]ts$/.test(path)

const rules: readonly Rule[] = [
  ...Object.entries(allowedImportsByLayer).map(([folder, below]): Rule => ({
    name: `floor of ${folder}`,
    breaks: ({ from, to, kind }) =>
      kind === 'file' &&
      findLayer(from) === folder &&
      findLayer(to) !== folder &&
      !isWithin(to, below),
  })),
  ...Object.entries(sublayers).flatMap(([folder, order]) =>
    order.map((sublayer, i): Rule => {
      const above = order.slice(i + 1).map((each) => `${folder}/${each}`)
      return {
        name: `room ${folder}/${sublayer}`,
        breaks: ({ from, to }) => isWithin(from, [`${folder}/${sublayer}`]) && isWithin(to, above),
      }
    }),
  ),
  {
    name: 'door of src/features/kv/core',
    breaks: ({ from, to }) =>
      isWithin(from, ['src']) &&
      !isWithin(from, ['src/features/kv/core']) &&
      !isPublicEntryPoint(from) &&
      /^src[/]rows[/].*[/]/.test(to) &&
      !isWithin(to, publicRowsModules),
  },
  {
    name: 'no operating system in the core',
    breaks: ({ from, kind }) => isCore(from) && kind === 'system',
  },
  {
    name: 'one package in the core',
    breaks: ({ from, to, kind }) =>
      isCore(from) && /package|development|types/.test(kind) && to !== '@noble/hashes',
  },
  {
    // Library code may import only runtime dependencies. The CLI and the dashboard are bundled.
    name: 'no development package at run time',
    breaks: ({ from, kind }) =>
      kind === 'development' &&
      isWithin(from, ['src']) &&
      !isWithin(from, ['src/cli', 'src/features/dashboard/page']),
  },
  {
    // index.ts files are for external users. Internal code imports the declaring file directly.
    name: 'nothing imports the public face from inside',
    breaks: ({ from, to }) =>
      isWithin(from, ['src', 'simulations']) && !isPublicEntryPoint(from) && isPublicEntryPoint(to),
  },
  {
    name: 'examples use the public face',
    breaks: ({ from, to }) =>
      isWithin(from, ['examples']) &&
      isWithin(to, ['src', 'simulations', 'test', 'bench']) &&
      !isPublicEntryPoint(to),
  },
  { name: 'every import leads somewhere', breaks: ({ kind }) => kind === 'nowhere' },
]

/** Matches static imports and re-exports at the start of a line, and dynamic imports anywhere. */
const IMPORTS = /^(?:import|export)\s(?:[^'"]*?\sfrom\s)?'([^'\n]+)'|\bimport\('([^'\n]+)'\)/gm

/** Collects every import under src, simulations and examples. */
export function collectImports(root: string): Import[] {
  const manifest = v.parse(
    v.object({ name: v.string(), devDependencies: v.record(v.string(), v.string()) }),
    JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')),
  )
  const classifyPackage = (name: string, typesOnly: boolean): ImportKind => {
    if (name === manifest.name) return 'package'
    if (!existsSync(join(root, 'node_modules', name))) return 'nowhere'
    if (!(name in manifest.devDependencies)) return 'package'
    return typesOnly ? 'types' : 'development'
  }
  return listSourceFiles(root).flatMap((from) => {
    const text = readFileSync(join(root, from), 'utf8')
    return [...text.matchAll(IMPORTS)].map(([words, early, late]): Import => {
      const name = early ?? late ?? ''
      if (isBuiltin(name)) return { from, to: name, kind: 'system' }
      if (!name.startsWith('.')) {
        const to = name.split('/', name.startsWith('@') ? 2 : 1).join('/')
        return { from, to, kind: classifyPackage(to, /^\w+ type\b/.test(words)) }
      }
      const path = posix.join(posix.dirname(from), name)
      const to = resolveSourceFile(root, path)
      return { from, to: to ?? path, kind: to === undefined ? 'nowhere' : 'file' }
    })
  })
}

function listSourceFiles(root: string): string[] {
  return ['src', 'simulations', 'examples']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) =>
        posix.join(folder, name.replaceAll('\\', '/')),
      ),
    )
    .filter((path) => /[.][cm]?[jt]sx?$/.test(path))
    .sort()
}

/** Maps an imported `.js` path to its source file. */
function resolveSourceFile(root: string, path: string): string | undefined {
  const sources = ['ts', 'tsx', 'd.ts'].map((end) => path.replace(/js$/, end))
  return [path, ...sources].find(
    (each) => existsSync(join(root, each)) && statSync(join(root, each)).isFile(),
  )
}

/** Formats each violation as `rule: file -> import`. */
export function findLayerViolations(imports: readonly Import[]): string[] {
  return [
    ...imports.flatMap((each) =>
      rules
        .filter(({ breaks }) => breaks(each))
        .map(({ name }) => `${name}: ${each.from} -> ${each.to}`),
    ),
    ...findImportCycles(imports).map((circle) => `no circle: ${circle.join(' -> ')}`),
  ]
}

/** Reports each import cycle once. To fix a cycle, merge the files or extract the shared code. */
function findImportCycles(imports: readonly Import[]): string[][] {
  const next = new Map<string, string[]>()
  for (const { from, to } of imports) next.set(from, [...(next.get(from) ?? []), to])
  const done = new Set<string>()
  const found: string[][] = []
  const visit = (path: string, stack: readonly string[]): void => {
    const at = stack.indexOf(path)
    if (at >= 0) found.push([...stack.slice(at), path])
    if (at >= 0 || done.has(path)) return
    for (const to of next.get(path) ?? []) visit(to, [...stack, path])
    done.add(path)
  }
  for (const path of next.keys()) visit(path, [])
  return found
}

const EXPORTED_TYPE = /^export (?:abstract )?(?:interface|type|class|enum) (\w+)/gm

/**
 * Finds type names exported by more than one file, which make searches ambiguous. Examples are
 * exempt, as are lessons, which reuse production names for simplified versions.
 */
export function findDuplicateTypeNames(root: string): string[] {
  const files = new Map<string, string[]>()
  for (const path of listSourceFiles(root).filter(
    (each) => !isWithin(each, ['examples', 'simulations/lessons']),
  ))
    for (const [, name = ''] of readFileSync(join(root, path), 'utf8').matchAll(EXPORTED_TYPE))
      files.set(name, [...(files.get(name) ?? []), path])
  return [...files]
    .filter(([, paths]) => paths.length > 1)
    .map(([name, paths]) => `${name}: ${paths.join(', ')}`)
}
