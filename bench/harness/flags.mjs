import { InvalidArgumentError } from 'commander'

export function positive(text) {
  if (!(Number(text) > 0)) throw new InvalidArgumentError('It must be a positive number.')
  return Number(text)
}

export const whole = text => Math.ceil(positive(text))
