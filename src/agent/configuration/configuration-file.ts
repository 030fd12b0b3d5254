/**
 * Reads a YAML or JSON configuration file, and reports any problem as a single sentence. Text
 * settings keep their literal spelling: rack 1.10 is not rack 1.1, although the parser reads both
 * as the same number.
 */
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import { tryParseJson } from '../../base/wire/json.ts'
import { agentSettings } from './settings.ts'
import { readFilePrefix, describePastedText, decodeTextFile } from '../../client/text-encoding.ts'

export type ReadFile = (path: string) => Promise<string | Uint8Array>

/** Ten times the size of a file with every setting and a thousand seeds. */
export const MAX_CONFIGURATION_BYTES = 256 * 1024

type Values = Readonly<Record<string, unknown>>

export interface FileContent {
  readonly values?: Values
  /** A problem with the file as a whole. */
  readonly problem?: string
  readonly warning?: string
}

/** Reads one byte beyond the size limit, to detect an oversized file. */
export const readBoundedFile: ReadFile = (path) => readFilePrefix(path, MAX_CONFIGURATION_BYTES + 1)

export async function readConfigurationFile(
  path: string,
  readFile: ReadFile,
): Promise<FileContent> {
  const content = await readFile(path).catch((error: unknown) => ({
    problem: describeReadError(path, error),
  }))
  if (typeof content !== 'string' && !(content instanceof Uint8Array)) return content
  let text = ''
  try {
    text = decodeTextFile(
      typeof content === 'string' ? Buffer.from(content) : content,
      MAX_CONFIGURATION_BYTES,
    )
    if (text.trim() === '')
      return { values: {}, warning: `The configuration file ${path} is empty.` }
    return await parseContent(path, text)
  } catch (error) {
    const [firstLine = 'cannot be parsed'] = errorMessage(error).split('\n')
    return { problem: `${path}: ${firstLine.replace(/:$/, '')}${describePastedText(text)}` }
  }
}

async function parseContent(path: string, text: string): Promise<FileContent> {
  const { parseYamlDocument, toPlainValue } = await import('./bounded-yaml.ts')
  // Tools such as Ansible validate a file under a temporary name, so the content decides too.
  const isJson = /\.json$/i.test(path) || tryParseJson(text) !== undefined
  // JSON is valid YAML except for some uses of tabs. Such files fall back to `JSON.parse`, which
  // does not keep the spelling of numbers.
  const document = parseYamlDocument(text)
  if (isJson) JSON.parse(text)
  const [error] = document.errors
  const duplicateKey = document.errors.find(({ code }) => code === 'DUPLICATE_KEY')
  if (duplicateKey !== undefined) throw duplicateKey
  if (error !== undefined && !isJson) throw error
  const values: unknown = error === undefined ? toPlainValue(document) : JSON.parse(text)
  if (values === null || values === undefined)
    return { values: {}, warning: `The configuration file ${path} contains no settings.` }
  if (!isMapping(values))
    return { problem: `${path}: expected a mapping of setting names to values` }
  return error === undefined
    ? restoreLiteralText(
        disallowNestedConfig(values),
        toPlainValue(parseYamlDocument(text, { schema: 'failsafe' })),
      )
    : { values: disallowNestedConfig(values) }
}

/** Replaces the parsed value of each text setting with its literal spelling in the file. */
function restoreLiteralText(values: Values, literal: unknown): FileContent {
  const texts = isMapping(literal) ? literal : {}
  const entries = Object.entries(values).map(([key, value]): [string, unknown] => {
    if (value === null || !isTextSetting(key)) return [key, value]
    return [key, texts[key]]
  })
  return { values: Object.fromEntries(entries) }
}

function isTextSetting(key: string): boolean {
  const setting = Object.entries(agentSettings).find(([name]) => name === key)?.[1]
  return setting !== undefined && ['text', 'choice', 'list'].includes(setting.kind)
}

function describeReadError(path: string, error: unknown): string {
  const [code] = errorCodes(error)
  const why = code === 'ENOENT' ? 'no such file' : errorMessage(error)
  return `${path}: cannot read the file: ${why}`
}

/** Renames the key `config` so that it is reported as unknown: files cannot include other files. */
function disallowNestedConfig(values: Values): Values {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) =>
      key === 'config' ? ['config (in a file)', value] : [key, value],
    ),
  )
}

function isMapping(value: unknown): value is Values {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
