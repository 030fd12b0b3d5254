/**
 * `murmur simulate cluster`: writes a scenario file that describes the running cluster, and sweeps it.
 * Round trips differ at each call, so only that file makes a run repeatable.
 */
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { errorCodes } from '../../../src/base/text/error-details.ts'
import { escapeText } from '../../../src/base/text/escape-text.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import { usageError } from '../../../src/cli/failure.ts'
import { surveyCluster } from '../../../src/cli/queries/cluster-survey.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import { warn } from '../ignored-input.ts'
import type { ClusterOptions } from '../options.ts'
import { failToWrite } from '../output-files.ts'
import { toBareValue } from '../parameters.ts'
import { simulateFile } from '../simulation.ts'
import { parseSeeds, singleSeed } from '../sweep/seeds.ts'
import { formatParagraph } from '../text-layout.ts'
import { isSameModel, modelCluster } from './model.ts'
import { SilenceStudy } from './silence-study.ts'
import { formatApplyExample, formatTradeOff, type PresentSettings } from './trade-off.ts'

const DEFAULT_SEEDS = parseSeeds('1-10')
const FILE_NAME = 'cluster.yaml'

/** @throws {CommandFailure} if the agent cannot be asked, or a run fails */
export async function simulateCluster(
  { api, save, nodes, since, ...options }: ClusterOptions,
  context: CommandContext,
): Promise<void> {
  if (save !== undefined && !/\.ya?ml$/i.test(save))
    throw usageError(`--save ${escapeText(save)}: the file is YAML, so name it *.yaml.`)
  const survey = await surveyCluster(api, context)
  const model = modelCluster(survey, nodes?.[0])
  const { profile, ...changed } = survey.settings
  const settings = createGossipSettings(profile, changed)
  const present = Object.fromEntries(
    Object.entries({ profile, ...settings }).map(([name, value]) => [name, String(value)]),
  )
  const replay =
    since === undefined
      ? undefined
      : await SilenceStudy.fetch({ api, since }, survey, { settings, present }, context)
  const { text } = model
  const notes = [...model.notes, ...(replay?.notes ?? [])]
  const file = save ?? join(options.data ?? (await createTemporaryFolder()), FILE_NAME)
  const wasWritten = await keepScenario(file, text, context)
  const kept = `The round trips are those that ${escapeText(file)} already had. Delete it to use the present ones.`
  const introduction = wasWritten ? notes : [...notes, kept]
  if ((options.json ?? options.csv) === true) warn(introduction, context)
  else context.out.write(`${introduction.flatMap((note) => formatParagraph(note)).join('\n')}\n\n`)
  if (wasWritten && save !== undefined) warn([`wrote ${escapeText(save)}.`], context)

  const set = [
    ...(options.profile === undefined ? [] : [`profile=${options.profile}`]),
    ...(options.set ?? []),
  ].map((assignment) => addPresentValue(assignment, present))
  const named = set.map((assignment) => assignment.replace(/=.*/, ''))
  const seeds =
    options.seeds ?? (options.hasSeed === true ? singleSeed(options.seed) : DEFAULT_SEEDS)
  await simulateFile(
    file,
    {
      ...options,
      seeds,
      hasSeed: options.hasSeed === true && options.seeds !== undefined,
      profile: undefined,
      set: nodes === undefined ? set : [`nodes.count=${nodes.join()}`, ...set],
    },
    context,
    (groups) => ({
      tables: formatTradeOff(groups, present, context, replay),
      advice: formatApplyExample(groups, present, named, survey.isTunable, context),
    }),
    replay?.run,
  )
}

/** Puts a setting's present value before the given ones, so that each sweep has the present settings. */
function addPresentValue(assignment: string, present: PresentSettings): string {
  const [, name = '', list = ''] = /^(?:settings\.)?([^=]+)=(.*)$/.exec(assignment) ?? []
  if (!Object.hasOwn(present, name)) return assignment
  const values = list.split(',').map((value) => toBareValue(name, value.trim()))
  const all = [...new Set([present[name] ?? '', ...values])]
  // Names keep their order, because their difference is NaN.
  return `${name}=${all.sort((a, b) => Number(a) - Number(b) || 0).join()}`
}

function createTemporaryFolder(): Promise<string> {
  const prefix = join(tmpdir(), 'murmur-cluster-')
  return mkdtemp(prefix).catch(failToWrite(prefix))
}

/**
 * Writes the file, unless an earlier call has written it for the same cluster.
 * @returns whether it was written now
 * @throws {CommandFailure} if the file has other contents
 */
async function keepScenario(file: string, text: string, { cwd }: CommandContext): Promise<boolean> {
  const path = resolve(cwd, file)
  await mkdir(dirname(path), { recursive: true }).catch(failToWrite(file))
  try {
    await writeFile(path, text, { flag: 'wx' })
    return true
  } catch (error) {
    if (!errorCodes(error).includes('EEXIST')) failToWrite(file)(error)
  }
  if (isSameModel(await readFile(path, 'utf8').catch(failToWrite(file)), text)) return false
  throw usageError(
    `${escapeText(file)} exists, and describes other nodes, settings or steps. Delete it, or choose another name.`,
  )
}
