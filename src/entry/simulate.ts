/**
 * The deterministic simulator, which runs the agent's protocol code in virtual time.
 *
 * @module murmuration-cluster/simulate
 */
export { simulate, sweep } from '../../simulations/laboratory/library/simulate.js'
export type {
  ExperimentOptions,
  ParameterSweepOptions,
  ParameterValue,
  ParameterValues,
  ProtocolChoice,
  ScenarioDocument,
  ScenarioName,
  SimulationOptions,
  SimulationResult,
  SweepGroup,
} from '../../simulations/laboratory/library/types.js'
export type { Distribution } from '../../simulations/laboratory/sweep/tally.js'
export type { Violation } from '../../simulations/checks/check.js'
export type { InformedSample } from '../../simulations/measures/informed.js'
export type { MeasureName } from '../../simulations/measures/labels.js'

export type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedMember,
  SimulatedMemberEvent,
  SimulatedNode,
  SimulatedProtocol,
} from '../base/simulated-protocol.js'
