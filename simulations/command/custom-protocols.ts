/** Loads custom protocols from the modules named in `--compare ./mine.mjs`. */
import { basename, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { errorMessage } from '../../src/base/text/error-details.ts'
import type { SimulatedProtocol } from '../../src/base/simulated-protocol.ts'
import type { CustomProtocolCode } from '../protocols/configurations.ts'
import { importProtocol } from '../protocols/custom/import-protocol.ts'
import { readOwnMeasures } from '../protocols/custom/own-measures.ts'
import { configureCustomProtocol, type VariantOrProblems } from '../protocols/protocol-names.ts'
import { keepsAllMembers } from '../scenarios/role-trials.ts'
import { usageError } from '../../src/cli/failure.ts'
import type { ProtocolFlag, ProtocolModules } from './plan.ts'
import { isModulePath, parseComparedProtocols, type ComparedProtocol } from './protocol-list.ts'

/**
 * Loads the entries of `--compare` or `--protocols` that are files.
 * @throws {CommandFailure} if one cannot be loaded
 */
export async function loadComparedModules(
  text: string,
  flag: ProtocolFlag,
  cwd: string,
): Promise<ProtocolModules> {
  const names = new Set(parseComparedProtocols(text, flag).map(({ name }) => name))
  const files = [...names].filter(isModulePath)
  const modules = files.map(async (file) => {
    const { href } = pathToFileURL(resolve(cwd, file))
    const protocol = await importProtocol(href).catch((thrown: unknown) => {
      throw usageError(`${flag} ${file} cannot be loaded: ${errorMessage(thrown)}.`)
    })
    const name = basename(file).replace(/\.m?[jt]s$/, '')
    const loaded = { name, description: `the protocol in ${file}`, protocol, code: { url: href } }
    return [file, (given: ComparedProtocol['settings']) => configureModule(loaded, given)] as const
  })
  return new Map(await Promise.all(modules))
}

interface LoadedModule {
  readonly name: string
  readonly description: string
  readonly protocol: SimulatedProtocol
  readonly code: CustomProtocolCode
}

/** Returns a custom protocol with these settings, or what is wrong with them or with its measures. */
export function configureModule(
  { name, description, protocol, code }: LoadedModule,
  given: ComparedProtocol['settings'],
): VariantOrProblems {
  const declaration = { name, description, settings: protocol.settings ?? {}, conflicts: () => [] }
  const result = configureCustomProtocol(declaration, code, given)
  if (result.kind === 'refused') return result
  const configured = { protocol, settings: result.variant.implementation?.settings ?? {} }
  const trials = new Map<boolean, boolean>()
  const tryOnce = (hasGraph: boolean): boolean =>
    getOrCompute(trials, hasGraph, () => keepsAllMembers(configured, hasGraph))
  try {
    const variant = { ...result.variant, own: readOwnMeasures(protocol), keepsAllMembers: tryOnce }
    return { kind: 'variant', variant }
  } catch (thrown) {
    return { kind: 'refused', problems: [{ setting: 'measures', says: errorMessage(thrown) }] }
  }
}
