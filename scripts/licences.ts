/** Collects the licences of all bundled packages, which must be distributed with their code. */
import type { Metafile } from 'esbuild'
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './run.ts'

const PREAMBLE = `The files murmur*, *-worker.js, lock-watcher.js, dashboard.html, doctor-report.html and chunks/ hold code of the packages below, each
under the licence that follows its name. Murmuration's own licence is the file LICENSE beside this folder.
With pdfmake comes the font Roboto, Copyright 2011 The Roboto Project Authors, under the SIL Open Font License 1.1.
`
const LICENCE_FILE_PATTERN = /^(licen[cs]e|copying|notice)/i

interface Manifest {
  name: string
  version: string
  license?: string
  author?: string | { name: string }
}

/** @returns the text of LICENSES.txt, independent of the order of the bundles */
export function renderLicences(bundles: readonly Metafile[]): string {
  const outputs = bundles.flatMap((bundle) => Object.values(bundle.outputs))
  const used = outputs.flatMap(({ inputs }) =>
    Object.keys(inputs).filter((path) => (inputs[path]?.bytesInOutput ?? 0) > 0),
  )
  const folders = new Set(used.flatMap((path) => findPackageFolder(path) ?? []))
  return [PREAMBLE, ...[...folders].sort().map(renderLicence)].join(`\n${'-'.repeat(80)}\n\n`)
}

/**
 * @param path an input path from esbuild's metafile
 * @returns the folder of its package, if it is in node_modules
 */
function findPackageFolder(path: string): string | undefined {
  return /^(?:[\w ]+:)?(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1]
}

function renderLicence(folder: string) {
  const packagePath = join(root, folder)
  const text = readFileSync(join(packagePath, 'package.json'), 'utf8')
  const { name, version, license, author } = JSON.parse(text) as Manifest
  const files = readdirSync(packagePath).filter((file) => LICENCE_FILE_PATTERN.test(file))
  const texts = files.sort().map((file) => readFileSync(join(packagePath, file), 'utf8').trim())
  const holder = typeof author === 'object' ? author.name : author
  const fallback = `Copyright ${holder ?? `the authors of ${name}`}, under the licence named above.`
  return `${name} ${version} (${license ?? 'see below'})\n\n${texts.join('\n\n') || fallback}\n`
}
