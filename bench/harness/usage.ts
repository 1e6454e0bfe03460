/*
 * What processes spend on their messages. Each one reports that it is ready, gets a schedule, and answers when the
 * measurement is over, so the benchmark does not disturb it in between.
 */
import { once } from 'node:events'
import { type LinkSchedule, machineClock, sleepUntil } from '../links/real/schedule.js'

export interface Durations {
  readonly warmUpSeconds: number
  readonly seconds: number
}

/** What one process did during a measurement. */
export interface ProcessUsage {
  readonly ms: number
  /** Of all its threads. */
  readonly cpuMicros: number
  readonly messages: number
}

export const scheduleFromNow = (durations: Durations): LinkSchedule => scheduleFrom(machineClock.now(), durations)

export function scheduleFrom(startMs: number, { warmUpSeconds, seconds }: Durations): LinkSchedule {
  const fromMs = startMs + 1_000 * warmUpSeconds
  return { startMs, fromMs, untilMs: fromMs + 1_000 * seconds }
}

/** Tells the benchmark that this process is ready. */
export async function awaitSchedule(): Promise<LinkSchedule> {
  process.send!('ready')
  const [schedule] = await once(process, 'message')
  return schedule
}

/**
 * @param messages  reads how many messages the process has sent or received so far
 * @param cpuMicros  reads its CPU time. Default: that of this process
 */
export async function usageDuring(
  { fromMs, untilMs }: LinkSchedule,
  messages: () => number,
  cpuMicros: () => number = ownCpuMicros,
): Promise<ProcessUsage> {
  const sampleAt = async (atMs: number): Promise<ProcessUsage> => {
    await sleepUntil(atMs)
    return { ms: machineClock.now(), cpuMicros: cpuMicros(), messages: messages() }
  }
  const before = await sampleAt(fromMs)
  const after = await sampleAt(untilMs)
  return {
    ms: after.ms - before.ms,
    cpuMicros: after.cpuMicros - before.cpuMicros,
    messages: after.messages - before.messages,
  }
}

function ownCpuMicros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}
