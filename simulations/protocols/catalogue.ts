/** The third-party protocols that `--compare` accepts by name. */
import type { BuiltIn } from './built-in.js'
import { cassandra } from './cassandra.js'
import { phiAccrual } from './phi-accrual.js'
import { rapid } from './rapid/rapid.js'

export const builtIns: readonly BuiltIn[] = [phiAccrual, cassandra, rapid]

export function builtInNamed(name: string): BuiltIn | undefined {
  return builtIns.find((each) => each.name === name)
}
