<?php

namespace App\Jobs;

use App\Order;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Storage;

class WriteReceipt implements ShouldQueue
{
    use Queueable;

    public function __construct(public Order $order) {}

    public function handle(): void
    {
        Storage::disk('public')->put("{$this->order->id}.txt", $this->order->book);
    }
}
