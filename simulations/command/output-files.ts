/** The files of `--report` and `--figure`: the check of their paths, and their writing. */
import { access, constants, mkdir, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { errorMessage } from '../../src/base/text/error-details.ts'
import { escapeText } from '../../src/base/text/escape-text.ts'
import type { CommandContext } from '../../src/cli/command-context.ts'
import { CommandFailure, usageError } from '../../src/cli/failure.ts'
import { writeFileAtomically } from '../../src/cli/text-files.ts'
import { warn } from './ignored-input.ts'
import type { SimulateOptions } from './options.ts'

const OTHER_IMAGE_FILE = /\.(?:png|jpe?g|gif|webp|avif|bmp|tiff?|e?ps|emf)$/i

/** A figure is SVG or PDF, so the name of another format gets the suffix `.svg`. */
export function toFigureFile(requested: string): string {
  return OTHER_IMAGE_FILE.test(requested) ? `${requested}.svg` : requested
}

/**
 * Creates the folders of the output files. Call it before the first run, so that a wrong path costs
 * no computation.
 * @throws {CommandFailure} if one of the files could not be written
 */
export async function prepareOutputFiles(
  { report, figure }: Pick<SimulateOptions, 'report' | 'figure'>,
  { cwd }: CommandContext,
): Promise<void> {
  if (report !== undefined && (/\.(?:pdf|svg)$/i.test(report) || OTHER_IMAGE_FILE.test(report)))
    throw usageError(`--report ${report}: a report is HTML. For SVG or PDF, use --figure.`)
  for (const file of [report, figure && toFigureFile(figure)])
    if (file !== undefined) await prepareFile(resolve(cwd, file)).catch(failToWrite(file))
}

async function prepareFile(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true })
  const existing = await stat(path).catch(() => undefined)
  if (existing?.isDirectory() === true) throw new Error('it is a folder')
  // A file is written in place if its folder does not allow replacing it.
  await access(path, constants.W_OK).catch(() => access(dirname(path), constants.W_OK))
}

/** Writes a file that the user has named, and says so on standard error. */
export async function writeOutputFile(
  file: string,
  content: string | Uint8Array,
  context: CommandContext,
): Promise<void> {
  await writeFileOrFail(file, content, context)
  warn([`wrote ${escapeText(file)}.`], context)
}

export function writeFileOrFail(
  file: string,
  content: string | Uint8Array,
  { cwd }: CommandContext,
): Promise<void> {
  return writeFileAtomically(resolve(cwd, file), content).catch(failToWrite(file))
}

export function failToWrite(file: string): (error: unknown) => never {
  return (error) => {
    throw new CommandFailure(`cannot write ${file}: ${errorMessage(error)}.`)
  }
}
