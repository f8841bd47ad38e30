/** Only entries for servers contain the policies of `TTLCache`. */
export const SLOT_POLICIES: readonly string[] = [];

export const openSlots = (): undefined => undefined;
