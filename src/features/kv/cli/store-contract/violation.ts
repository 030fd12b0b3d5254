/** How the tests of an external store report a violation. */
import { ContractError } from '../../core/contract/case.js'

/** A violation that concerns one key. */
export class KeyViolation extends ContractError {
  readonly key: string

  constructor(key: string, problem: string) {
    super(problem)
    this.key = key
  }
}

/** Formats a value for a message. Null is an absent or deleted row. */
export function formatValue(value: string | null): string {
  return value === null ? 'no value' : JSON.stringify(value.slice(0, 100))
}
