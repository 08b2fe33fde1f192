<?php

use App\Order;
use Illuminate\Support\Facades\Schedule;
use Illuminate\Support\Facades\Storage;

Schedule::call(fn () => Storage::disk('public')->put('sales.txt', Order::count()))->everyMinute();
