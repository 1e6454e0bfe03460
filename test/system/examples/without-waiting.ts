import type { Example } from './example.js'

const WAITING = /^(waiting: |\(node:\d+\) \[TUTTI_WAITING\] |\(Use `node --trace-warnings).*\n/gm

/** An example's output without its notices that it is waiting, which depend on how busy the machine is. */
export const withoutWaiting = ({ output }: Example): string => output.replace(WAITING, '')
