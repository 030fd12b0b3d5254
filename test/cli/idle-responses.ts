/** The responses of an agent that has nothing to report. Tests override the fields that they are about. */
import type { DoctorResponse, MovesResponse } from '../../src/client/api/change-schemas.ts'

export const IDLE_MOVES = {
  ...{ epoch: 1, frozen: false, moves: [], intents: [] },
  ...{ ended: [], refused: [], votes: [], mine: [] },
} satisfies MovesResponse

export const HEALTHY_DOCTOR = {
  ...{ well: true, findings: [], mayFail: null, needed: [] },
  ...{ singleFailures: [], removalLoses: false },
} satisfies DoctorResponse
