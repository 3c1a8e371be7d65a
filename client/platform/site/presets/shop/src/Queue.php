<?php

declare(strict_types=1);

namespace Shop;

use AMQPChannel;
use AMQPConnection;
use AMQPEnvelope;
use AMQPExchange;
use AMQPQueue;

/** The quorum queue in RabbitMQ of the orders that need a confirmation. An order may be in it twice. */
final class Queue
{
    private const NAME = 'shop.orders';
    private const SECONDS = 1;

    private AMQPChannel $channel;
    private AMQPQueue $queue;

    public static function exists(): bool
    {
        return getenv('AMQP_URL') !== false;
    }

    public function __construct()
    {
        $url = (string) getenv('AMQP_URL');
        $connection = new AMQPConnection([
            'host' => parse_url($url, PHP_URL_HOST),
            'port' => parse_url($url, PHP_URL_PORT),
            'login' => parse_url($url, PHP_URL_USER),
            'password' => parse_url($url, PHP_URL_PASS),
            'connect_timeout' => self::SECONDS,
            'read_timeout' => self::SECONDS,
            'rpc_timeout' => self::SECONDS,
        ]);
        $connection->connect();
        $this->channel = new AMQPChannel($connection);
        $this->queue = new AMQPQueue($this->channel);
        $this->queue->setName(self::NAME);
        $this->queue->setFlags(AMQP_DURABLE);
        $this->queue->setArgument('x-queue-type', 'quorum');
        $this->queue->declareQueue();
    }

    /** Returns when two of the three servers have the message. */
    public function publish(string $order): void
    {
        $this->channel->confirmSelect();
        $this->channel->setConfirmCallback(
            static fn (): bool => false,
            static fn (): never => throw new \RuntimeException('the queue has refused a message'),
        );
        (new AMQPExchange($this->channel))->publish($order, self::NAME, AMQP_NOPARAM, ['delivery_mode' => 2]);
        $this->channel->waitForConfirm(self::SECONDS);
    }

    /** @param callable(string): void $handle */
    public function drain(callable $handle): void
    {
        while (($message = $this->queue->get()) instanceof AMQPEnvelope) {
            $handle($message->getBody());
            $this->queue->ack((int) $message->getDeliveryTag());
        }
    }
}
