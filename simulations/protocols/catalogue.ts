/** The third-party protocols that `--compare` accepts by name. */
import type { BuiltInProtocol } from './built-in.js'
import { cassandra } from './cassandra.js'
import { phiAccrual } from './phi-accrual.js'
import { rapid } from './rapid/rapid.js'

export const builtInProtocols: readonly BuiltInProtocol[] = [phiAccrual, cassandra, rapid]

export function findBuiltInProtocol(name: string): BuiltInProtocol | undefined {
  return builtInProtocols.find((each) => each.name === name)
}
