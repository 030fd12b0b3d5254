/** How the tests of an external store report a violation. */
import { ContractError } from '../../core/contract/case.ts'

const SHOWN_VALUE_BYTES = 60

export interface ViolationDetails {
  readonly key?: string | undefined
  /** Replaces the rule's likely cause, if the evidence points to a narrower one. */
  readonly likelyCause?: string | undefined
  /** The last lines that the store at fault has printed. */
  readonly log?: string | undefined
}

export class RuleViolation extends ContractError {
  readonly details: ViolationDetails

  constructor(problem: string, details: ViolationDetails) {
    super(problem)
    this.details = details
  }
}

/** Thrown by a rule that needs an optional part of the test interface. The message says what is not tested. */
export class RuleSkipped extends Error {}

/** A row's bytes, one in each character, so that `===` compares them. Null is no row, or a deleted one. */
export type Value = string | null

export function formatValue(value: Value): string {
  if (value === null) return 'no value'
  const shown = value
    .slice(0, SHOWN_VALUE_BYTES)
    .replace(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
  return value.length > SHOWN_VALUE_BYTES ? `"${shown}..." (${value.length} bytes)` : `"${shown}"`
}
