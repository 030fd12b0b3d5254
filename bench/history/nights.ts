/** Judges the history of drawn nights by their injected faults. It prints each night that has a miss, and the totals. */
import { tryNight } from '../../simulations/swarm/history/trial.ts'

/** @param seeds a count, or a range such as `501-1000` */
export function measureNights(seeds: string): boolean {
  const [last = 0, first = 1] = seeds.split('-').map(Number).reverse()
  const totals = { nights: 0, mostMembers: 0, incidents: 0, invented: 0, blamed: 0, omitted: 0 }
  const faults = { right: 0, wrong: 0, overlapping: 0, short: 0, unwitnessed: 0 }
  for (let seed = first; seed <= last; seed++) {
    const night = tryNight(seed)
    totals.nights++
    totals.mostMembers = Math.max(totals.mostMembers, night.members)
    totals.incidents += night.incidents
    for (const { code } of night.falsehoods) totals[code]++
    for (const { outcome } of night.faults) faults[outcome]++
    const wrong = night.faults.filter(({ outcome }) => outcome === 'wrong').map(({ kind }) => kind)
    const untrue = night.falsehoods.map(({ code }) => code)
    if (wrong.length + untrue.length > 0) console.error(JSON.stringify({ seed, wrong, untrue }))
  }
  const rightShare = faults.right / (faults.right + faults.wrong)
  console.log(JSON.stringify({ ...totals, faults, rightShare }))
  return totals.invented + totals.blamed + totals.omitted === 0 && rightShare >= 0.99
}
