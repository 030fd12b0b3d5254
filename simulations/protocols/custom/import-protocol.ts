/** Imports a custom protocol from a module. */
import type { SimulatedProtocol } from '../../../src/base/simulated-protocol.ts'

/** @throws {Error} if the module is missing or exports no protocol */
export async function importProtocol(url: string): Promise<SimulatedProtocol> {
  const module: unknown = await import(url)
  if (isProtocol(module)) return module
  throw new Error('it does not `export function start(node) { ... }`, see docs/scenarios.md')
}

function isProtocol(value: unknown): value is SimulatedProtocol {
  return (
    typeof value === 'object' && value !== null && typeof Reflect.get(value, 'start') === 'function'
  )
}
