/**
 * The deterministic simulator, which runs the agent's protocol code in virtual time.
 *
 * @module murmuration-cluster/simulate
 */
export { simulate, sweep } from '../../simulations/command/library/simulate.js'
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
} from '../../simulations/command/library/types.js'
export type { Distribution, OwnMeasureSeries } from '../../simulations/command/sweep/tally.js'
export type { Violation } from '../../simulations/checkers/check.js'
export type { InformedSample } from '../../simulations/scenarios/measures/informed.js'
export type {
  MeasureName,
  OwnMeasureName,
} from '../../simulations/scenarios/measures/declarations.js'

export type {
  ObservedNode,
  SimulatedEffect,
  SimulatedMachine,
  SimulatedMeasure,
  SimulatedMember,
  SimulatedMemberEvent,
  SimulatedNode,
  SimulatedProtocol,
} from '../base/simulated-protocol.js'
