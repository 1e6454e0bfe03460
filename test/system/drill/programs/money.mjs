export const OPENING_BALANCE = 100
