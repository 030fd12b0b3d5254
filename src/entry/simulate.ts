/**
 * The deterministic simulator, which runs the agent's protocol code in virtual time.
 *
 * @module murmuration-cluster/simulate
 */
export { simulate, sweep } from '../../simulations/command/library/simulate.ts'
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
} from '../../simulations/command/library/types.ts'
export type { Distribution, OwnMeasureSeries } from '../../simulations/command/sweep/tally.ts'
export type { Violation } from '../../simulations/checkers/check.ts'
export type { InformedSample } from '../../simulations/scenarios/measures/informed.ts'
export type {
  MeasureName,
  OwnMeasureName,
} from '../../simulations/scenarios/measures/declarations.ts'

export type {
  ObservedNode,
  SimulatedEffect,
  SimulatedMachine,
  SimulatedMeasure,
  SimulatedMember,
  SimulatedMemberEvent,
  SimulatedNode,
  SimulatedProtocol,
} from '../base/simulated-protocol.ts'
