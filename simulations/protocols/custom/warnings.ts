/**
 * The mistakes of a user's protocol with which a run can go on. Released versions ran such
 * protocols, so these cause warnings instead of errors.
 */

/** A mistake of a custom protocol that did not stop its run. */
export interface ProtocolWarning {
  readonly code: 'receipts.ambiguous'
  readonly message: string
}

export const AMBIGUOUS_RECEIPTS: ProtocolWarning = {
  code: 'receipts.ambiguous',
  message:
    'a fact event of the protocol could be for any of several updates, so its run has no measures of updates, ' +
    'and a sweep counts only the other runs. Add the field `published` to the event, see docs/scenarios.md.',
}
