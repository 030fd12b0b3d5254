/** Loads custom protocols from the modules named in `--compare ./mine.mjs`. */
import { basename, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { errorMessage } from '../../src/base/error-details.js'
import { importProtocol } from '../protocols/custom/import-protocol.js'
import { configureCustomProtocol } from '../protocols/protocol-names.js'
import { usageError } from '../../src/cli/failure.js'
import type { ProtocolFlag, ProtocolModules } from './plan.js'
import { isModulePath, parseComparedProtocols, type ComparedProtocol } from './protocol-list.js'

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
    const declaration = {
      name: basename(file).replace(/\.m?js$/, ''),
      description: `the protocol in ${file}`,
      settings: protocol.settings ?? {},
      conflicts: () => [],
    }
    const configure = (given: ComparedProtocol['settings']) =>
      configureCustomProtocol(declaration, { url: href }, given)
    return [file, configure] as const
  })
  return new Map(await Promise.all(modules))
}
