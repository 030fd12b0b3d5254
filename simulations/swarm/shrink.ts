/**
 * Shrinks a failing scenario by removing steps, nodes, links and settings, and shortening faults,
 * as long as it still fails (delta debugging; Zeller and Hildebrandt, 2002).
 */
import type { Millis } from '../../src/base/machine.ts'
import type { Fault, FaultStep } from '../engine/fault.ts'
import { getFaultPhaseEnd, getFaultDuration, type Scenario } from '../engine/scenario.ts'

/** Whether a scenario still fails in the same way. */
export type Fails<S = Scenario> = (scenario: S) => Promise<boolean>

// ANCHOR: shrink
/** @param attempts the maximum number of runs */
export async function shrink(
  scenario: Scenario,
  fails: Fails,
  attempts: number,
): Promise<Scenario> {
  let left = attempts
  const failsWithinBudget: Fails = async (candidate) => left-- > 0 && (await fails(candidate))
  let best = scenario
  for (;;) {
    const before = JSON.stringify(best)
    best = await removeSteps(best, failsWithinBudget)
    best = await removeNodes(best, failsWithinBudget)
    best = await removeFaultTargets(best, failsWithinBudget)
    best = await resetToDefaults(best, failsWithinBudget)
    best = await shortenFaults(best, failsWithinBudget)
    if (left <= 0 || JSON.stringify(best) === before) return best
  }
}
// ANCHOR_END: shrink

/**
 * Shrinks any kind of scenario that has a list of steps.
 *
 * @param simplify simplifies the rest of the scenario, as long as it still fails
 */
export async function shrinkSteps<S extends { readonly steps: readonly unknown[] }>(
  scenario: S,
  fails: Fails<S>,
  attempts: number,
  simplify: (scenario: S, fails: Fails<S>) => Promise<S>,
): Promise<S> {
  let left = attempts
  const failsWithinBudget: Fails<S> = async (candidate) => left-- > 0 && (await fails(candidate))
  const steps = await minimizeList(scenario.steps, (rest) =>
    failsWithinBudget({ ...scenario, steps: rest }),
  )
  return simplify({ ...scenario, steps }, failsWithinBudget)
}

/** Removes slices of a list, largest first, as long as the rest still fails. */
async function minimizeList<T>(
  list: readonly T[],
  fails: Fails<readonly T[]>,
): Promise<readonly T[]> {
  let best = list
  for (let size = Math.ceil(list.length / 2); size >= 1; size = size === 1 ? 0 : size >> 1) {
    for (let from = 0; from < best.length;) {
      const rest = [...best.slice(0, from), ...best.slice(from + size)]
      if (await fails(rest)) best = rest
      else from += size
    }
  }
  return best
}

async function removeSteps(scenario: Scenario, fails: Fails): Promise<Scenario> {
  const steps = await minimizeList(scenario.steps, (rest) => fails({ ...scenario, steps: rest }))
  return { ...scenario, steps }
}

async function removeNodes(scenario: Scenario, fails: Fails): Promise<Scenario> {
  const names = scenario.nodes.map(({ name }) => name)
  const kept = await minimizeList(names, async (rest) => {
    return rest.length > 0 && (await fails(restrictToNodes(scenario, rest)))
  })
  return restrictToNodes(scenario, kept)
}

function restrictToNodes(scenario: Scenario, names: readonly string[]): Scenario {
  // Seeds stay, because a cluster cannot form without them.
  const seeds = scenario.nodes.flatMap((node) => node.seeds ?? [])
  const nodes = scenario.nodes.filter(({ name }) => names.includes(name) || seeds.includes(name))
  const steps = scenario.steps.flatMap(({ at, fault }): FaultStep[] => {
    const rest = restrictFault(fault, names)
    return rest === undefined ? [] : [{ at, fault: rest }]
  })
  const isKept = (name: string): boolean => nodes.some((node) => node.name === name)
  const links = scenario.links
    .map(({ from, to, ...others }) => ({
      ...others,
      ...(from && { from: from.filter(isKept) }),
      ...(to && { to: to.filter(isKept) }),
    }))
    .filter(({ from, to }) => from?.length !== 0 && to?.length !== 0)
  return { ...scenario, nodes, links, steps }
}

/** Restricts a fault to the given nodes; undefined if none of its nodes remains. */
function restrictFault(fault: Fault, names: readonly string[]): Fault | undefined {
  const retainNames = (list: readonly string[]): string[] =>
    list.filter((name) => names.includes(name))
  if (fault.kind === 'link') return fault
  if ('sides' in fault) return { ...fault, sides: fault.sides.map(retainNames) }
  if ('from' in fault) {
    const from = retainNames(fault.from)
    const to = retainNames(fault.to)
    return from.length * to.length === 0 ? undefined : { ...fault, from, to }
  }
  if ('nodes' in fault) {
    const nodes = retainNames(fault.nodes)
    return nodes.length === 0 ? undefined : { ...fault, nodes }
  }
  if ('by' in fault) return retainNames([fault.node, fault.by]).length < 2 ? undefined : fault
  if ('node' in fault) return retainNames([fault.node]).length === 0 ? undefined : fault
  return fault
}

/** Removes nodes from faults that target several. */
async function removeFaultTargets(scenario: Scenario, fails: Fails): Promise<Scenario> {
  let best = scenario
  for (let index = 0; index < best.steps.length; index++) {
    const fault = best.steps[index]?.fault
    if (fault === undefined || !('nodes' in fault) || fault.nodes.length < 2) continue
    const withTargets = (nodes: readonly string[]): Scenario =>
      replaceFault(best, index, { ...fault, nodes })
    const nodes = await minimizeList(fault.nodes, async (rest) => {
      return rest.length > 0 && (await fails(withTargets(rest)))
    })
    best = withTargets(nodes)
  }
  return best
}

/** Resets settings and links to their defaults. */
async function resetToDefaults(scenario: Scenario, fails: Fails): Promise<Scenario> {
  const { profile, ...changes } = scenario.settings
  const entries = await minimizeList(Object.entries(changes), (rest) =>
    fails({ ...scenario, settings: { profile, ...Object.fromEntries(rest) } }),
  )
  const simplified = { ...scenario, settings: { profile, ...Object.fromEntries(entries) } }
  const links = await minimizeList(simplified.links, (rest) =>
    fails({ ...simplified, links: rest }),
  )
  return { ...simplified, links }
}

/** Shortens each fault, and then the fault phase. */
async function shortenFaults(scenario: Scenario, fails: Fails): Promise<Scenario> {
  let best = scenario
  for (let index = 0; index < best.steps.length; index++) {
    for (let span = getStepSpan(best, index); span >= 200;) {
      span = Math.round(span / 2)
      const fault = best.steps[index]?.fault
      if (fault === undefined || !('span' in fault)) break
      const candidate = replaceFault(best, index, { ...fault, span })
      if (!(await fails(candidate))) break
      best = candidate
    }
  }
  const last = best.steps.reduce((end, { at }) => Math.max(end, at), 0)
  const shortened = { ...best, faultPhase: Math.ceil(last / 1000) * 1000 + 1000 }
  return getFaultPhaseEnd(shortened) < getFaultPhaseEnd(best) && (await fails(shortened))
    ? shortened
    : best
}

function getStepSpan({ steps }: Scenario, index: number): Millis {
  const fault = steps[index]?.fault
  return fault === undefined ? 0 : getFaultDuration(fault)
}

function replaceFault(scenario: Scenario, index: number, fault: Fault): Scenario {
  const steps = scenario.steps.map((step, i) => (i === index ? { at: step.at, fault } : step))
  return { ...scenario, steps }
}
