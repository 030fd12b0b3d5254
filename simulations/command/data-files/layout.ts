/** Lays out the nodes of a scenario file, with the files of edges and of latencies that it names. */
import { resolve } from 'node:path'
import { at } from '../../../src/base/assert.ts'
import { errorMessage } from '../../../src/base/text/error-details.ts'
import type { PlannedNode, Scenario } from '../../engine/scenario.ts'
import { createNodes } from '../../scenarios/built-in/cluster.ts'
import type { FileProblem } from '../file-problems.ts'
import type { GossipScenarioFile } from '../scenario-schema.ts'
import { MAX_EDGE_FILE_BYTES } from './edge-list.ts'
import { parseGraph } from './graph-nodes.ts'
import {
  findNamesakes,
  MAX_MATRIX_FILE_BYTES,
  parseLatencyMatrix,
  toLinks,
} from './latency-matrix.ts'
import { readText } from './lines.ts'

/** The nodes, their graph, and the links that their latencies give. */
export interface Layout extends Pick<Scenario, 'nodes' | 'graph' | 'links'> {
  /** For each file, a paragraph that says what was read. */
  readonly inputs: readonly string[]
}

interface NodeSpread {
  readonly count?: number
  readonly dcs?: readonly string[]
  readonly racks?: number
}

/** @param folder where the files are */
export function readLayout(file: GossipScenarioFile, folder: string): Layout | FileProblem {
  const { latencies, graph } = file
  const planned: NodeSpread | PlannedNode[] =
    typeof file.nodes === 'number' ? { count: file.nodes } : (file.nodes ?? {})
  const inputs: string[] = []
  const read = <T extends { readonly notes: readonly string[] }>(
    name: string,
    maxBytes: number,
    parse: (text: string) => T,
  ): T => {
    const parsed = parse(readText(resolve(folder, name), maxBytes))
    inputs.push(`${name} has ${parsed.notes.join(' ')}`)
    return parsed
  }
  let path = 'graph.file'
  try {
    const given = Array.isArray(planned) ? planned.map(({ name }) => name) : planned.count
    const fromFile =
      graph?.kind === 'edges'
        ? read(graph.file, MAX_EDGE_FILE_BYTES, (text) => parseGraph(text, given, graph))
        : undefined
    if (given === undefined && fromFile === undefined)
      return { path: file.nodes === undefined ? 'nodes' : 'nodes.count', message: 'is missing' }
    path = 'latencies.file'
    const matrix =
      latencies &&
      read(latencies.file, MAX_MATRIX_FILE_BYTES, (text) => parseLatencyMatrix(text, latencies))
    let nodes = Array.isArray(planned) ? planned : spreadNodes(planned, fromFile?.names)
    if (matrix !== undefined && !Array.isArray(planned) && planned.dcs === undefined) {
      const named = findNamesakes(fromFile?.labels ?? nodes.map(({ name }) => name), matrix)
      nodes = spreadNodes({ ...planned, dcs: named ?? matrix.sites }, fromFile?.names)
      const placement = named
        ? 'Each node is at the site of its name.'
        : 'The nodes go to the sites in turn.'
      inputs.push(`${inputs.pop()} ${placement}`)
    }
    const links = matrix === undefined ? [] : toLinks(matrix, nodes)
    if (graph?.kind !== 'edges') return { nodes, links, inputs, ...(graph && { graph }) }
    return { nodes, links, inputs, graph: { kind: 'edges', edges: fromFile?.edges ?? [] } }
  } catch (thrown) {
    return { path, message: errorMessage(thrown) }
  }
}

/** @param names those from a file of edges, in place of n1, n2 and so on */
function spreadNodes(spread: NodeSpread, names: readonly string[] | undefined): PlannedNode[] {
  const nodes = createNodes(names?.length ?? spread.count ?? 0, spread)
  return names ? nodes.map((node, i) => ({ ...node, name: at(names, i) })) : nodes
}
