package manage

const UsualSettlement = usualSettlement
