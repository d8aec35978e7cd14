<?php

declare(strict_types=1);

namespace Shop;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('orders')]
class Order
{
    public function __construct(#[ORM\Id, ORM\Column] public int $id)
    {
    }
}
