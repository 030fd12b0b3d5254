/**
 * Checks what CONTRIBUTING.md says about the source tree. Each test reads its expectation from the
 * page, so neither the page nor the tree can change alone.
 */
import { expect, test } from '@jest/globals'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { FEATURES } from '../../src/features/list.ts'
import { readSources } from '../harness/sources.ts'
import { collectImports } from './import-layers.ts'

const page = readFileSync('CONTRIBUTING.md', 'utf8')
const imports = collectImports('.').filter(
  ({ from, kind }) => kind === 'file' && !/^(examples|bench)[/]/.test(from),
)

const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`)
const listQuoted = (text = ''): string[] =>
  [...text.matchAll(/`([^`]+)`/g)].map(([, quoted = '']) => quoted)

function findParagraph(start: string, text = page): string {
  const paragraph = text.split('\n\n').find((each) => each.startsWith(start))
  if (paragraph === undefined) throw new Error(`No paragraph starts with "${start}"`)
  return paragraph
}

/** Returns the body of a table: for each row and each cell, the words in backticks. */
function readTable(firstHeading: string, text = page): string[][][] {
  const rows = findParagraph(`| ${firstHeading} |`, text).trim().split('\n').slice(2)
  return rows.map((row) => row.split(' | ').map(listQuoted))
}

/** Returns the names in a folder, other than those of documents. */
const listEntries = (folder: string): string[] =>
  readdirSync(folder).filter((name) => !name.endsWith('.md'))

/**
 * Replaces each path by the listed folder that contains it, if any. The result equals the list only
 * if that covers every path and has no unused entry.
 */
function groupByFolder(paths: readonly string[], folders: readonly string[]): Set<string> {
  return new Set(paths.map((path) => folders.find((folder) => isWithin(path, folder)) ?? path))
}

const layers = readTable('Directory').map(([folders = []]) => folders)

test('every file and folder that CONTRIBUTING.md names exists', () => {
  const named = listQuoted(page.replace(/```.*?```/gs, ''))
  const paths = named.filter((word) => /^(src|simulations|scripts|test|go)\//.test(word))
  const readingList = listQuoted(findParagraph('The core')).filter((word) => word.endsWith('.ts'))
  expect(readingList).toHaveLength(10)
  const missing = [...paths, ...readingList.map((file) => `src/${file}`)].filter(
    (path) => !existsSync(path),
  )
  // The reader creates this file while following the example.
  expect(missing).toEqual(['src/features/load/index.ts'])
})

test('the table of layers in CONTRIBUTING.md lists everything in src', () => {
  const listed = layers.flat().filter((path) => path.startsWith('src/'))
  expect(listed.sort()).toEqual(
    listEntries('src')
      .map((name) => `src/${name}`)
      .sort(),
  )
})

test('the exceptions in CONTRIBUTING.md are exactly the imports from a later row of its layers', () => {
  const findRow = (path: string): number =>
    layers.findIndex((folders) => folders.some((folder) => isWithin(path, folder)))
  const exceptions = readTable('Exception').map(([[from = ''] = [], [to = ''] = []]) => ({
    from,
    to,
  }))
  const found = imports
    .filter(({ from, to }) => findRow(to) > findRow(from))
    .map(
      ({ from, to }) =>
        exceptions.find((each) => isWithin(from, each.from) && isWithin(to, each.to)) ?? {
          from,
          to,
        },
    )
  expect(new Set(found)).toEqual(new Set(exceptions))
})

test('src/cli/README.md lists the folders of the CLI in the order of their imports', () => {
  const readme = readFileSync('src/cli/README.md', 'utf8')
  const folders = readTable('Folder', readme).map(([[name = ''] = []]) => name)
  expect(folders.toSorted()).toEqual(listEntries('src/cli').filter((name) => !name.endsWith('.ts')))
  const findRow = (path: string): number =>
    folders.findIndex((name) => isWithin(path, `src/cli/${name}`))
  expect(
    imports.filter(({ from, to }) => findRow(from) >= 0 && findRow(to) > findRow(from)),
  ).toEqual([])
})

test('CONTRIBUTING.md names exactly the files that have a table of settings', () => {
  const rows = findParagraph('| To add |').split('\n')
  const named = rows
    .filter((row) => /^\| [^|]*(setting|option)/.test(row))
    .flatMap((row) => listQuoted(row).filter((word) => word.startsWith('src/')))
  const declaring = readSources('src')
    .filter(({ text }) => text.includes('satisfies SettingDeclarations'))
    .map(({ path }) => path)
  expect(named.sort()).toEqual(declaring.sort())
})

const [removalSteps, ...removalExceptions] = findParagraph('To remove a feature').split('\n- ')
const otherUsersByFeature = new Map(
  removalExceptions.map(listQuoted).map(([name = '', ...paths]) => [name, paths]),
)
/** The build scripts refer to files by path, without importing them. */
const buildScripts = readdirSync('scripts')
  .filter((name) => name.endsWith('.ts'))
  .map((name) => ({ path: `scripts/${name}`, text: readFileSync(`scripts/${name}`, 'utf8') }))

/** Returns the folder of a feature, and those of the features that depend on it. */
function listRemovedFolders(feature: string): string[] {
  const dependents = FEATURES.filter(({ requires }) => requires?.includes(feature))
  return [`src/features/${feature}`, ...dependents.flatMap(({ name }) => listRemovedFolders(name))]
}

const featureNames = new Set([...FEATURES.map(({ name }) => name), ...otherUsersByFeature.keys()])

test.each([...featureNames])(
  'after the removal of %s, only the code that CONTRIBUTING.md names refers to it',
  (name) => {
    const handled = [
      ...listRemovedFolders(name),
      'src/features/list.ts',
      ...listQuoted(removalSteps),
    ]
    const users = [
      ...imports.filter(({ to }) => isWithin(to, `src/features/${name}`)).map(({ from }) => from),
      ...buildScripts
        .filter(({ text }) => text.includes(`features/${name}/`))
        .map(({ path }) => path),
    ].filter((path) => !handled.some((each) => isWithin(path, each)))
    const named = otherUsersByFeature.get(name) ?? []
    expect(groupByFolder(users, named)).toEqual(new Set(named))
  },
)
