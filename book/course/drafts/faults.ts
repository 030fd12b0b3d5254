/** The scenario of chapter 35 as it is after each step. */
import type { Test } from '../hunt/search.ts'
import {
  drawClients,
  drawCrashes,
  drawPartitions,
  drawPowerCut,
  drawRingChanges,
} from '../solution/faults.ts'

const LAYERS = [drawClients, drawCrashes, drawPartitions, drawRingChanges, drawPowerCut]

/** Returns a `drawScenario` with the clients, and that many kinds of fault. */
export function withFaultKinds(count: number): Test['drawScenario'] {
  return (names, random) => LAYERS.slice(0, count + 1).flatMap((draw) => draw(names, random))
}
