ALTER TABLE `Order` MODIFY `total` DECIMAL(20, 4) NOT NULL,
    MODIFY `state` ENUM('NEW', 'PAID') NOT NULL DEFAULT 'NEW';

CREATE INDEX `Order_state_idx` ON `Order`(`state`);
