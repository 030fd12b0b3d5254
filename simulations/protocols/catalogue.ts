/** The reference protocols that `--compare` and `--protocols` accept by name. */
import type { BuiltInProtocol } from './built-in.ts'
import { cassandra } from './cassandra.ts'
import { createEpidemicProtocol, EPIDEMIC_MODES } from './epidemic.ts'
import { phiAccrual } from './phi-accrual.ts'
import { rapid } from './rapid/rapid.ts'

export const membershipProtocols: readonly BuiltInProtocol[] = [phiAccrual, cassandra, rapid]

export const builtInProtocols: readonly BuiltInProtocol[] = [
  ...membershipProtocols,
  ...EPIDEMIC_MODES.map(createEpidemicProtocol),
]

export function findBuiltInProtocol(name: string): BuiltInProtocol | undefined {
  return builtInProtocols.find((each) => each.name === name)
}
