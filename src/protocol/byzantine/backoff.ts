import { ResendTimer } from '../membership/resend-timer.js'

const RESEND_MS_MIN = 15
const RESEND_MS_MAX = 150

export const newBackoff = (): ResendTimer => new ResendTimer(Number.POSITIVE_INFINITY, RESEND_MS_MIN, RESEND_MS_MAX)
